package corvo_test

import (
	"bytes"
	"errors"
	"testing"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
)

func TestABackupIsComplete(t *testing.T) {
	client, queue := connect(t)
	_, err := client.Enqueue(within(t), corvo.To(queue, nil))
	must(t, err)
	var archive bytes.Buffer
	must(t, admin.New(client).Backup(within(t), &archive))
	look := client.ValidateOnly()
	restored, err := admin.New(look).Restore(within(t), bytes.NewReader(archive.Bytes()), "")
	if err != nil || restored.LiveJobs < 1 || restored.ContentDigest == "" || restored.ClusterID == "" {
		t.Fatalf("%+v %v", restored, err)
	}
	if _, err := admin.New(look).Restore(within(t), bytes.NewReader(archive.Bytes()[:archive.Len()/2]), ""); !errors.Is(err, corvo.Reason("BACKUP_DAMAGED")) {
		t.Error("half of an archive:", err)
	}
}
