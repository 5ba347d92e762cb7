module corvo.dev/corvo/conformance/sdks/go

go 1.24.0

require corvo.dev/corvo v0.5.0

require (
	connectrpc.com/connect v1.19.2 // indirect
	corvo.dev/corvo/gen v0.5.0 // indirect
	google.golang.org/genproto/googleapis/api v0.0.0-20251202230838-ff82c1b0f217 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace (
	corvo.dev/corvo => ../../../../sdks/go
	corvo.dev/corvo/gen => ../../../../gen
)
