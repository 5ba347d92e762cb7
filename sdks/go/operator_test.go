package corvo_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/servertest"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestSortedPages(t *testing.T) {
	client, queue := Connect(t)
	ctx := Within(t)
	var ids []string
	for n, priority := range []corvo.Priority{corvo.High, corvo.Normal, corvo.Critical} {
		added, err := client.Enqueue(ctx, corvo.To(queue, n), corvo.WithPriority(priority))
		Must(t, err)
		ids = append(ids, added.ID)
	}
	options := admin.PageOptions{Sort: "priority", Ascending: true, Limit: 2}
	first, err := admin.New(CaughtUp(t, client)).Search.Page(ctx, admin.JobFilter{Queue: new(queue)}, options)
	Must(t, err)
	if len(first.Jobs) != 2 || first.Jobs[0].ID != ids[2] || first.Jobs[1].ID != ids[0] || first.Total != 3 || first.LogIndex == 0 {
		t.Errorf("%+v", first)
	}
	options.Cursor = first.Cursor
	last, err := admin.New(client).Search.Page(ctx, admin.JobFilter{Queue: new(queue)}, options)
	if err != nil || len(last.Jobs) != 1 || last.Jobs[0].ID != ids[1] || last.Cursor != "" {
		t.Errorf("%+v %v", last, err)
	}

	_, err = admin.New(client).Search.Page(ctx, admin.JobFilter{}, admin.PageOptions{Limit: 1001})
	ExpectReason(t, err, corvo.InvalidArgument)
}

func TestNamespacesAndTheirRateLimits(t *testing.T) {
	access, ctx := admin.New(ConnectTo(t, servertest.Start(t).URL)).Access, Within(t)
	Must(t, access.CreateNamespace(ctx, "shop", admin.NamespaceOptions{Shard: new(0)}))
	ExpectReason(t, access.CreateNamespace(ctx, "second", admin.NamespaceOptions{Shard: new(1)}), corvo.InvalidValue) // the server has one shard
	if all, err := access.Namespaces(ctx); err != nil || len(all) != 2 || all[1].Name != "shop" {
		t.Errorf("%+v: %v", all, err)
	}
	for _, limits := range []admin.RateLimitOptions{{ReadRPS: 0.5, WriteRPS: 2, ReadBurst: 3, WriteBurst: 4}, {}} {
		Must(t, access.SetRateLimits(ctx, "shop", limits))
		stored, err := access.RateLimits(ctx, "shop")
		got := admin.RateLimitOptions{
			ReadRPS: stored.ReadRPS, ReadBurst: stored.ReadBurst, WriteRPS: stored.WriteRPS, WriteBurst: stored.WriteBurst,
		}
		if err != nil || got != limits || stored.UsingDefaults != (limits == admin.RateLimitOptions{}) {
			t.Errorf("%+v, not %+v: %v", got, limits, err)
		}
	}
}

func TestTheWaitsBetweenTriesCanBeSet(t *testing.T) {
	_, err := corvo.Connect(corvo.WithRetryWait(time.Second, time.Millisecond))
	ExpectReason(t, err, corvo.InvalidArgument)
	var tries atomic.Int64
	client := ConnectToHandler(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		tries.Add(1)
		w.WriteHeader(http.StatusBadGateway)
	}), corvo.WithTries(50), corvo.WithRetryWait(time.Millisecond, time.Millisecond))
	_, err = admin.New(client).Status(context.Background()) // with the default waits, 50 tries do not fit into its 30 s
	if ExpectReason(t, err, corvo.Unavailable); tries.Load() != 50 {
		t.Errorf("%d tries", tries.Load())
	}
}
