name: Nightly
on:
  schedule:
    - cron: 17 2 * * *
  workflow_dispatch:
permissions:
  contents: read
jobs:
  release-run:
    strategy:
      fail-fast: false
      matrix: { part: [ci, data, apps, hosts, machine] }
    uses: ./.github/workflows/long.yml
    with: { script: "test:release", args: "${{ matrix.part }} --again" }
  weekday:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      number: ${{ steps.date.outputs.number }}
    steps:
      - id: date
        run: date +number=%u >> "$GITHUB_OUTPUT"
  # Each soak test runs once a week.
  soak:
    needs: weekday
    uses: ./.github/workflows/long.yml
    with: { script: "test:soak", args: "--shard ${{ needs.weekday.outputs.number }}/7" }
