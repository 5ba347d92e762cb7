# Generates the administrative calls, the job options and the fetched job of the three SDKs. The files lie next to
# hand-written code, so nothing is cleaned.
version: v2
plugins:
  - local: [node, tools/protogen/sdk/protoc-gen-corvo-sdk.mjs]
    out: .
    strategy: all
    opt: [target=ts]
inputs:
  - directory: proto
