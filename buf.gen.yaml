# TypeScript; needs only npm ci.
version: v2
clean: true
plugins:
  - local: protoc-gen-es
    out: gen/ts/src
    strategy: all
    include_imports: true
    opt: [target=ts, import_extension=js, json_types=false]
  - local: [node, tools/protogen/fast/protoc-gen-corvo-fast.mjs]
    out: gen/ts/src
    strategy: all
    opt: [target=ts, import_extension=js]
  - local: [node, tools/protogen/tables/protoc-gen-corvo-tables.mjs]
    out: gen/ts/src
    strategy: all
    opt: [target=ts, import_extension=js]
  - local: [node, --import, tsx, tools/protogen/cli/protoc-gen-corvo-cli.mjs]
    out: gen/ts/src
    strategy: all
    opt: [target=ts]
  - local: [node, --import, tsx, tools/protogen/access/protoc-gen-corvo-access.mjs] # writes nothing: every method must say who may call it
    out: gen/ts/src
    strategy: all
    opt: [target=ts]
inputs:
  - directory: proto
  - directory: node_modules/@grpc/reflection/build/proto
  - directory: node_modules/grpc-health-check/proto
