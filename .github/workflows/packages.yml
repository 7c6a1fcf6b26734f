name: Packages
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  release-run:
    strategy:
      fail-fast: false
      matrix: { part: [ci, data, apps, hosts, machine] }
    uses: ./.github/workflows/long.yml
    with: { script: "test:release", args: "${{ matrix.part }} --again" }
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: node:26-bookworm
      # The test hosts keep their engines' data in /tmp, which therefore must not be an overlay.
      options: --privileged --init --cgroupns host --volume /tmp --volume /lib/modules:/lib/modules:ro --shm-size 1g
    steps:
      # The upgrade tests build earlier releases from the history.
      - uses: actions/checkout@v4
        with: { fetch-depth: 0, persist-credentials: false }
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none }
      - run: npm run programs
      - run: npm ci
      - run: npm run audit
      - run: .ci/packages "$GITHUB_REF_NAME" --fetch-node
      - if: failure()
        uses: actions/upload-artifact@v4
        with: { name: logs, path: .cache/week, include-hidden-files: true, if-no-files-found: ignore }
      - uses: actions/upload-artifact@v4
        with: { name: packages, path: release }
  draft:
    needs: [release-run, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with: { name: packages }
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
