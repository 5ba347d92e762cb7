package corvo_test

import (
	"bytes"
	"errors"
	"testing"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestABackupIsComplete(t *testing.T) {
	client, queue := Connect(t)
	_, err := client.Enqueue(Within(t), corvo.To(queue, nil))
	Must(t, err)
	var archive bytes.Buffer
	Must(t, admin.New(client).Backup(Within(t), &archive))
	look := client.ValidateOnly()
	restored, err := admin.New(look).Restore(Within(t), bytes.NewReader(archive.Bytes()), "")
	if err != nil || restored.LiveJobs < 1 || restored.ContentDigest == "" || restored.ClusterID == "" {
		t.Fatalf("%+v %v", restored, err)
	}
	if _, err := admin.New(look).Restore(Within(t), bytes.NewReader(archive.Bytes()[:archive.Len()/2]), ""); !errors.Is(err, corvo.Reason("BACKUP_DAMAGED")) {
		t.Error("half of an archive:", err)
	}
}
