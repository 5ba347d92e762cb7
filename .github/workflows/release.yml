name: Release
on:
  workflow_dispatch:
    inputs:
      version:
        description: The new version, such as 0.5.0
        required: true
      publish:
        description: Publish the packages and the tags. Otherwise this is a dry run.
        type: boolean
        default: false
permissions:
  contents: write
concurrency: release
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    environment: release
    container:
      image: node:24-bookworm
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: ./.github/actions/set-up
      - run: .ci/run
      - run: python3 -m pip install --break-system-packages twine
      - name: Release
        env:
          VERSION: ${{ inputs.version }}
          PUBLISH: ${{ inputs.publish && 'yes' || '' }}
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
          TWINE_USERNAME: __token__
          TWINE_PASSWORD: ${{ secrets.PYPI_TOKEN }}
        run: |
          registry=$(npm config get registry)
          npm config set "${registry#https:}:_authToken" "$NPM_TOKEN"
          npm run release -- --version "$VERSION" ${PUBLISH:+--publish}
