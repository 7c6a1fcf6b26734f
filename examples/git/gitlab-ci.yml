# A push to the default branch deploys, and each merge request gets a preview. docs/guides/git.md explains the setup.
# Copy this file to .gitlab-ci.yml. It is untested: it has never run on GitLab.
# Make SKEP_PRODUCTION_ACCESS a protected variable. The runner needs Node.js, Git, curl, and Docker with buildx.
variables:
  STACK: shop
  PREVIEW_DOMAIN: example.net

default:
  before_script:
    - folder=$(mktemp -d)
    - curl --fail --silent --show-error --location --output "$folder/skep.tgz" "$SKEP_URL"
    - echo "$SKEP_SHA256  $folder/skep.tgz" | sha256sum -c
    - tar -xzf "$folder/skep.tgz" -C "$folder"
    - export PATH="$folder/package/bin:$PATH"

# A retried job gets a new id, so the pipeline's id gives the order.
deploy:
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: production
  script:
    - SKEP_ACCESS=$SKEP_PRODUCTION_ACCESS skep stack deploy --auto "$CI_PIPELINE_ID" --prune --rollback-on-failure "$STACK"

# "Run pipeline" deploys without --auto, which ends a hold.
deploy-by-hand:
  rules:
    - if: $CI_PIPELINE_SOURCE == "web" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: production
  script:
    - SKEP_ACCESS=$SKEP_PRODUCTION_ACCESS skep stack deploy --prune --rollback-on-failure "$STACK"

preview:
  rules:
    - if: $CI_MERGE_REQUEST_IID && $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    url: https://$STACK-pr-$CI_MERGE_REQUEST_IID.$PREVIEW_DOMAIN
    on_stop: remove-preview
  script:
    - export SKEP_ACCESS=$SKEP_PREVIEW_ACCESS
    - skep stack deploy --auto "$CI_PIPELINE_ID" --prune --expires 7d -c compose.yaml -c preview.yaml "$STACK-pr-$CI_MERGE_REQUEST_IID"

# This job belongs to the pipeline of the last deploy. The next number also stops a retry of that deploy.
remove-preview:
  rules:
    - if: $CI_MERGE_REQUEST_IID && $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID
      when: manual
      allow_failure: true
  variables:
    GIT_STRATEGY: none
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    action: stop
  script:
    - SKEP_ACCESS=$SKEP_PREVIEW_ACCESS skep stack rm --auto "$((CI_PIPELINE_ID + 1))" "$STACK-pr-$CI_MERGE_REQUEST_IID"
