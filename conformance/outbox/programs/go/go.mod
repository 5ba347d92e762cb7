module corvo.dev/corvo/conformance/outbox

go 1.25.0

require (
	corvo.dev/corvo v0.5.0
	github.com/jackc/pgx/v5 v5.13.0
)

require (
	connectrpc.com/connect v1.19.2 // indirect
	corvo.dev/corvo/gen v0.5.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/jackc/puddle/v2 v2.2.3 // indirect
	golang.org/x/sync v0.22.0 // indirect
	golang.org/x/text v0.41.0 // indirect
	google.golang.org/genproto/googleapis/api v0.0.0-20251202230838-ff82c1b0f217 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace (
	corvo.dev/corvo => ../../../../sdks/go
	corvo.dev/corvo/gen => ../../../../gen
)
