# A push to the default branch deploys, and each merge request gets a preview. docs/guides/git.md explains the setup.
# Copy this file to .gitlab-ci.yml. Its scripts are tested, but it has never run on GitLab.
# It needs a runner that allows Docker-in-Docker, as GitLab's hosted runners do.
variables:
  STACK: shop
  PREVIEW_DOMAIN: example.net
  GIT_SUBMODULE_STRATEGY: recursive
  # The history shows whether this commit contains a hotfix that was deployed by hand.
  GIT_DEPTH: "0"
  DOCKER_HOST: tcp://docker:2376
  DOCKER_TLS_CERTDIR: /certs
  DOCKER_CERT_PATH: /certs/client
  DOCKER_TLS_VERIFY: "1"

default:
  image: docker:29-cli
  services: ["docker:29-dind"]
  before_script:
    - apk add --no-cache curl git git-lfs 'nodejs>=26.4'
    - directory=$(mktemp -d)
    - curl --fail --silent --show-error --location --output "$directory/skep.tgz" "$SKEP_URL"
    - echo "$SKEP_SHA256  $directory/skep.tgz" | sha256sum -c
    - tar -xzf "$directory/skep.tgz" -C "$directory"
    - export PATH="$directory/package/bin:$PATH"

# A retried job gets a new id, so the pipeline's id gives the order.
deploy:
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: production
  script:
    - SKEP_ACCESS=${SKEP_PRODUCTION_ACCESS:?} skep compose -p "$STACK" up --wait --auto "$CI_PIPELINE_ID" --build --remove-orphans --rollback-on-failure

# "Run pipeline" deploys without --auto, which ends a hold.
deploy-by-hand:
  rules:
    - if: $CI_PIPELINE_SOURCE == "web" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: production
  script:
    - SKEP_ACCESS=${SKEP_PRODUCTION_ACCESS:?} skep compose -p "$STACK" up --wait --build --remove-orphans --rollback-on-failure

preview:
  rules:
    - if: $CI_MERGE_REQUEST_IID && $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    url: https://$STACK-pr-$CI_MERGE_REQUEST_IID.$PREVIEW_DOMAIN
    on_stop: remove-preview
  script:
    - export SKEP_ACCESS="${SKEP_PREVIEW_ACCESS:?must be set, and not protected}"
    - skep compose -p "$STACK-pr-$CI_MERGE_REQUEST_IID" -f compose.yaml -f preview.yaml up --wait --auto "$CI_PIPELINE_ID" --build --remove-orphans --expires 7d

# This job belongs to the pipeline of the last deploy. The next number also stops a retry of that deploy.
remove-preview:
  rules:
    - if: $CI_MERGE_REQUEST_IID && $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID
      when: manual
      allow_failure: true
  variables:
    GIT_STRATEGY: none
    GIT_SUBMODULE_STRATEGY: none
  services: []
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    action: stop
  script:
    - SKEP_ACCESS=$SKEP_PREVIEW_ACCESS skep stack rm --auto "$((CI_PIPELINE_ID + 1))" "$STACK-pr-$CI_MERGE_REQUEST_IID"
