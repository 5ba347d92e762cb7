# OpenAPI 3.1 of REST; needs only npm ci.
version: v2
clean: true
plugins:
  - local: [node, --import, tsx, tools/protogen/openapi/protoc-gen-corvo-openapi.mjs]
    out: gen/openapi
    strategy: all
    opt: [target=ts]
inputs:
  - directory: proto
    paths: [proto/corvo]
