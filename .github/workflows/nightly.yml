name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
concurrency: nightly
jobs:
  prove:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    permissions:
      contents: write
    container:
      image: node:26-bookworm
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The proof "upgrade" builds the last release.
      - uses: ./.github/actions/set-up
      - run: npm run prove -- --oldest --minutes 120
      - name: Commit the results, so that the next run chooses other proofs
        if: ${{ !cancelled() }}
        run: |
          git commit --all --message "proofs: record the nightly run"
          git pull --rebase
          git push
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/set-up
      - run: npm run audit
