package admin

// This file streams backups from and to the server.

import (
	"context"
	"errors"
	"io"

	"connectrpc.com/connect"
	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"corvo.dev/corvo/internal/core"
	"corvo.dev/corvo/internal/transport"
)

// restorePart is how much of an archive one message carries.
const restorePart = 1 << 20

// Backup writes one archive of all data, as it was at one moment, while the server works: jobs in every state, queues,
// schedules, policies, keys and settings. It needs an admin, and is not repeated: after an error what was written is of no use.
func (c *Client) Backup(ctx context.Context, archive io.Writer) error {
	ctx, cancel := core.Reveal(c.client).Lasting(ctx)
	defer cancel()
	stream, err := c.rpc.admin.Backup(ctx, connect.NewRequest(&corvov1.BackupRequest{}))
	if err != nil {
		return transport.ToError(ctx, err)
	}
	defer stream.Close()
	defer cancel() // before Close, which would wait for the end of the stream
	for stream.Receive() {
		if _, err := archive.Write(stream.Msg().Data); err != nil {
			return err
		}
	}
	if err := stream.Err(); err != nil {
		return transport.ToError(ctx, err)
	}
	return nil
}

// Restore replaces all data of the server by an archive of [Client.Backup]. The server reads the whole archive, then restarts
// with it. Nothing changes if the archive is damaged or of another cluster than clusterID; "" accepts any. It needs an admin.
// With [corvo.Client.ValidateOnly], the archive is only examined.
func (c *Client) Restore(ctx context.Context, archive io.Reader, clusterID string) (Restored, error) {
	ctx, cancel := core.Reveal(c.client).Lasting(ctx)
	defer cancel()
	stream := c.rpc.admin.Restore(ctx)
	for {
		data := make([]byte, restorePart)
		n, err := io.ReadFull(archive, data)
		if n > 0 {
			request := &corvov1.RestoreRequest{Data: data[:n], ClusterId: clusterID, ValidateOnly: core.Reveal(c.client).ValidateOnly}
			if stream.Send(request) != nil { // The response says why sending failed.
				break
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err != nil {
			return Restored{}, err // the server gets no end of the stream, and changes nothing
		}
	}
	answer, err := stream.CloseAndReceive()
	if err != nil {
		return Restored{}, transport.ToError(ctx, err)
	}
	return decodeRestored(answer.Msg), nil
}
