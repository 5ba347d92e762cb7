# The table of permissions; needs only npm ci.
version: v2
clean: true
plugins:
  - local: [node, --import, tsx, tools/protogen/access/protoc-gen-corvo-access.mjs]
    out: gen/access
    strategy: all
    opt: [target=ts, table=true]
inputs:
  - directory: proto
