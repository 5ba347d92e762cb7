# Go; plugins are compiled from the versions pinned in tools/protogen/go.mod.
version: v2
clean: true
plugins:
  - local: [go, -C, tools/protogen, tool, protoc-gen-go]
    out: gen/go
    opt: [paths=source_relative]
  - local: [go, -C, tools/protogen, tool, protoc-gen-connect-go]
    out: gen/go
    opt: [paths=source_relative]
  - local: [go, -C, tools/protogen, run, -buildvcs=false, ./grpcgo]
    out: gen/go
    opt: [paths=source_relative]
inputs:
  - directory: proto
    paths: [proto/corvo]
