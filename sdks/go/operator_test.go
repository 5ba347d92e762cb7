package corvo_test

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"corvo.dev/corvo"
	"corvo.dev/corvo/admin"
	"corvo.dev/corvo/internal/servertest"
	. "corvo.dev/corvo/internal/servertest/sdktest"
)

func TestPagesAndFulltext(t *testing.T) {
	// A full-text search reads every payload, and the shared server can have too many for its time limit.
	client, queue := ConnectTo(t, servertest.Start(t).URL), QueueName(t)
	ctx := Within(t)
	word := "w" + queue[len(queue)-12:]
	var ids []string
	for n, priority := range []corvo.Priority{corvo.High, corvo.Normal, corvo.Critical} {
		added, err := client.Enqueue(ctx, corvo.To(queue, word+" "+"abc"[n:n+1]), corvo.WithPriority(priority))
		Must(t, err)
		ids = append(ids, added.ID)
	}
	options := admin.PageOptions{Sort: "priority", Ascending: true, Limit: 2}
	first, err := admin.New(CaughtUp(t, client)).Search.Page(ctx, admin.JobFilter{Queue: corvo.Ptr(queue)}, options)
	Must(t, err)
	if len(first.Jobs) != 2 || first.Jobs[0].ID != ids[2] || first.Jobs[1].ID != ids[0] || first.Total != 3 || first.LogIndex == 0 {
		t.Errorf("%+v", first)
	}
	options.Cursor = first.Cursor
	last, err := admin.New(client).Search.Page(ctx, admin.JobFilter{Queue: corvo.Ptr(queue)}, options)
	if err != nil || len(last.Jobs) != 1 || last.Jobs[0].ID != ids[1] || last.Cursor != "" {
		t.Errorf("%+v %v", last, err)
	}

	for limit, count := range map[int]int{0: 3, 2: 2} {
		found, err := admin.New(client.AtLeast(last.LogIndex)).Search.Fulltext(ctx, word, admin.FulltextOptions{Limit: limit})
		if err != nil || len(found.Results) != count {
			t.Fatalf("%+v %v", found, err)
		}
		if m := found.Results[0]; m.ID != ids[2] || m.Queue != queue || m.State != corvo.StatePending ||
			string(m.Payload) != `"`+word+` c"` || m.CreatedAt.IsZero() {
			t.Errorf("%+v", m)
		}
	}
	_, err = admin.New(client).Search.Fulltext(ctx, "", admin.FulltextOptions{})
	ExpectReason(t, err, corvo.Required)
	_, err = admin.New(client).Search.Fulltext(ctx, word, admin.FulltextOptions{Limit: 501})
	ExpectReason(t, err, corvo.InvalidArgument)
	_, err = admin.New(client).Search.Page(ctx, admin.JobFilter{}, admin.PageOptions{Limit: 1001})
	ExpectReason(t, err, corvo.InvalidArgument)
}

func TestAdministration(t *testing.T) {
	const adminKey, otherKey = "the-key-of-the-admin", "the-key-of-a-reader"
	url := servertest.Start(t).URL
	_, err := admin.New(ConnectTo(t, url)).Access.CreateKey(Within(t), "ada", admin.KeyOptions{Key: adminKey, Role: "admin"})
	Must(t, err)
	client := ConnectTo(t, url, corvo.WithAPIKey(adminKey))
	access, ctx := admin.New(client).Access, Within(t)

	t.Run("keys", func(t *testing.T) {
		reader := ConnectTo(t, url, corvo.WithAPIKey(otherKey))
		key, err := access.CreateKey(ctx, "bob", admin.KeyOptions{Key: otherKey})
		Must(t, err)
		Must(t, access.SetRole(ctx, "lister", []admin.Permission{{Resource: "queues", Actions: []string{"read"}}}))
		Must(t, access.AssignRole(ctx, key.KeyHash, "lister"))
		if roles, err := access.KeyRoles(ctx, key.KeyHash); err != nil || !slices.Equal(roles, []string{"lister"}) {
			t.Error(roles, err)
		}
		ExpectReason(t, admin.New(reader).Access.SetRateLimits(ctx, "default", admin.RateLimitOptions{}), corvo.PermissionDenied)
		_, err = access.CreateKey(ctx, "bob", admin.KeyOptions{Key: otherKey, Enabled: corvo.Ptr(false)})
		Must(t, err)
		_, err = admin.New(reader).Queues(ctx)
		ExpectReason(t, err, corvo.Unauthenticated)
	})
	t.Run("rate limits", func(t *testing.T) {
		Must(t, access.CreateNamespace(ctx, "shop", admin.NamespaceOptions{}))
		Must(t, access.CreateNamespace(ctx, "first", admin.NamespaceOptions{Shard: corvo.Ptr(0)}))
		ExpectReason(t, access.CreateNamespace(ctx, "second", admin.NamespaceOptions{Shard: corvo.Ptr(1)}), corvo.InvalidValue) // the server has one shard
		if all, err := access.Namespaces(ctx); err != nil || len(all) != 3 || all[1].Name != "first" || all[1].Shard != 0 || all[1].LeaderID != "" {
			t.Errorf("%+v: %v", all, err)
		}
		all := admin.RateLimitOptions{ReadRPS: 0.5, WriteRPS: 2, ReadBurst: 3, WriteBurst: 4}
		for _, limits := range []admin.RateLimitOptions{all, {WriteBurst: 5}, {}} {
			Must(t, access.SetRateLimits(ctx, "shop", limits))
			stored, err := access.RateLimits(ctx, "shop")
			got := admin.RateLimitOptions{
				ReadRPS: stored.ReadRPS, ReadBurst: stored.ReadBurst, WriteRPS: stored.WriteRPS, WriteBurst: stored.WriteBurst,
			}
			if err != nil || got != limits || stored.UsingDefaults != (limits == admin.RateLimitOptions{}) {
				t.Errorf("%+v, not %+v: %v", got, limits, err)
			}
		}
		ExpectReason(t, access.SetRateLimits(ctx, "shop", admin.RateLimitOptions{ReadBurst: 0.5}), corvo.InvalidValue)
		ExpectReason(t, access.SetRateLimits(ctx, "nobody", all), corvo.NotFound)
	})
	t.Run("audit log", func(t *testing.T) {
		Must(t, admin.New(client).PauseQueue(ctx, "mail"))
		Must(t, admin.New(client).DrainQueue(ctx, "mail"))
		Must(t, admin.New(client).PauseQueue(ctx, "other"))
		filter := admin.AuditFilter{Subject: "mail", Principal: "ada", Limit: 1, Offset: 1}
		page, err := access.AuditLog(ctx, filter)
		if err != nil || page.Total != 2 || len(page.Entries) != 1 {
			t.Fatal(page, err)
		}
		e := page.Entries[0]
		if e.Path != "/corvo.v1.QueueService/PauseQueue" || e.Method != "POST" || e.Principal != "ada" || e.Role != "admin" ||
			e.Namespace != "default" || e.Subject != "mail" || e.StatusCode != 200 || time.Since(e.At).Abs() > time.Hour {
			t.Errorf("%+v", e)
		}
		for _, none := range []admin.AuditFilter{
			{Since: e.At.Add(time.Hour)}, {Until: e.At.Add(-time.Hour)}, {Principal: "eve"}, {Method: "DELETE"},
			{PathPrefix: "/nothing"}, {Namespace: "shop"},
		} {
			if page, err := access.AuditLog(ctx, none); err != nil || len(page.Entries) > 0 {
				t.Errorf("%+v: %v %v", none, page, err)
			}
		}
	})
	t.Run("billing", func(t *testing.T) {
		id := AddJob(t, client, "costly")
		_, err := client.Fetch(ctx, corvo.FetchOptions{Queues: []string{"costly"}})
		Must(t, err)
		usage := corvo.Usage{InputTokens: 2, OutputTokens: 3, CacheCreationTokens: 4, CacheReadTokens: 5, CostUSD: 0.25}
		_, err = client.Ack(ctx, id, corvo.AckOptions{Usage: usage})
		Must(t, err)
		wanted := []admin.BillingRow{{
			Namespace: "default", InputTokens: 2, OutputTokens: 3, CacheCreationTokens: 4, CacheReadTokens: 5, CostUSD: 0.25, Count: 1,
		}}
		for _, period := range []time.Duration{0, 90 * time.Minute} {
			if rows, err := admin.New(client).Budgets.Billing(ctx, admin.BillingOptions{Period: period}); err != nil || !slices.Equal(rows, wanted) {
				t.Error(rows, err)
			}
		}
		_, err = admin.New(client).Budgets.Billing(ctx, admin.BillingOptions{Period: -time.Hour})
		ExpectReason(t, err, "INVALID_PERIOD")
	})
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
