# Generates the API reference of the documentation.
version: v2
clean: true
plugins:
  - local: [node, --import, tsx, tools/protogen/reference/protoc-gen-corvo-reference.mjs]
    out: docs/reference/api
    strategy: all
    opt: [target=ts]
inputs:
  - directory: proto
