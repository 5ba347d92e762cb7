package corvo

import (
	"context"
	"math"
	"time"

	corvov1 "corvo.dev/corvo/gen/go/corvo/v1"
	"google.golang.org/protobuf/proto"
)

// Access manages API keys, roles, namespaces and their rate limits, and reads the audit log. Most of it needs an admin,
// and fails with [PermissionDenied] for others.
type Access struct{ c *Client }

// Identity is who the caller is.
type Identity struct {
	Principal string
	Role      string
	// Roles has the custom roles.
	Roles     []string
	Namespace string
	// QueueScope has patterns of the queues that the caller can use. "": all.
	QueueScope string
	// Open: the server accepts calls without a credential.
	Open bool
}

// WhoAmI returns who the caller is.
func (a *Access) WhoAmI(ctx context.Context) (Identity, error) {
	i, err := call(ctx, a.c, a.c.rpc.auth.WhoAmI, &corvov1.WhoAmIRequest{})
	if err != nil {
		return Identity{}, err
	}
	return Identity{i.Principal, i.Role, i.Roles, i.Namespace, i.QueueScope, i.Open}, nil
}

// Key is an API key without its text.
type Key struct {
	// Hash names the key in the API.
	Hash string
	Name string
	// Namespace: default that of the caller.
	Namespace string
	// Role is "readonly" (default), "worker", "app", "operator", "admin" or a custom role.
	Role string
	// QueueScope has patterns of queues, like "emails.*,reports". Default: all.
	QueueScope string
	Disabled   bool
	// ExpiresAt: default never.
	ExpiresAt  time.Time
	CreatedAt  time.Time
	LastUsedAt time.Time
}

// Keys returns all API keys.
func (a *Access) Keys(ctx context.Context) ([]Key, error) {
	answer, err := call(ctx, a.c, a.c.rpc.auth.ListApiKeys, &corvov1.ListApiKeysRequest{})
	return convert(answer.GetKeys(), func(k *corvov1.ApiKey) Key {
		return Key{
			k.KeyHash, k.Name, k.Namespace, k.Role, k.QueueScope, !k.Enabled, timeOf(k.ExpiresAt), timeOf(k.CreatedAt),
			timeOf(k.LastUsedAt),
		}
	}), err
}

// CreateKey makes an API key from Name, Namespace, Role, QueueScope, Disabled and ExpiresAt. Only this call returns its
// text.
func (a *Access) CreateKey(ctx context.Context, key Key, options ...CallOption) (text, hash string, err error) {
	answer, err := a.setKey(ctx, "", key, options)
	return answer.GetApiKey(), answer.GetKeyHash(), err
}

// SetKey is CreateKey with a text of your own: 16 to 255 printable ASCII characters without spaces. If a key has this text
// already, its settings are replaced. It fails with [InvalidArgument] for an empty text.
func (a *Access) SetKey(ctx context.Context, text string, key Key, options ...CallOption) (hash string, err error) {
	if text == "" {
		return "", invalid("key", "is required")
	}
	answer, err := a.setKey(ctx, text, key, options)
	return answer.GetKeyHash(), err
}

func (a *Access) setKey(ctx context.Context, text string, key Key, options []CallOption) (*corvov1.SetApiKeyResponse, error) {
	enabled := !key.Disabled
	return call(ctx, a.c, a.c.rpc.auth.SetApiKey, &corvov1.SetApiKeyRequest{
		Key: text, Name: key.Name, Namespace: key.Namespace, Role: key.Role, QueueScope: key.QueueScope, Enabled: &enabled,
		ExpiresAt: timeText(key.ExpiresAt),
	}, options...)
}

// RevokeKey deletes an API key, given by its hash or its text. Calls with it fail from now on, and open streams end.
func (a *Access) RevokeKey(ctx context.Context, key string, options ...CallOption) error {
	_, err := call(ctx, a.c, a.c.rpc.auth.DeleteApiKey, &corvov1.DeleteApiKeyRequest{KeyHash: key}, options...)
	return err
}

// Permission allows actions on one kind of resource. "write" includes all actions but "read", "*" is all.
type Permission struct {
	Resource string
	Actions  []string
}

// Role is a custom role.
type Role struct {
	Name        string
	Permissions []Permission
}

// Roles returns the custom roles.
func (a *Access) Roles(ctx context.Context) ([]Role, error) {
	answer, err := call(ctx, a.c, a.c.rpc.auth.ListRoles, &corvov1.ListRolesRequest{})
	permission := func(p *corvov1.Permission) Permission { return Permission{p.Resource, p.Actions} }
	return convert(answer.GetRoles(), func(r *corvov1.Role) Role {
		return Role{r.Name, convert(r.Permissions, permission)}
	}), err
}

// SetRole adds or replaces a custom role.
func (a *Access) SetRole(ctx context.Context, role Role, options ...CallOption) error {
	permission := func(p Permission) *corvov1.Permission {
		return &corvov1.Permission{Resource: p.Resource, Actions: p.Actions}
	}
	request := &corvov1.SetRoleRequest{Name: role.Name, Permissions: convert(role.Permissions, permission)}
	_, err := call(ctx, a.c, a.c.rpc.auth.SetRole, request, options...)
	return err
}

// DeleteRole deletes a custom role.
func (a *Access) DeleteRole(ctx context.Context, name string, options ...CallOption) error {
	_, err := call(ctx, a.c, a.c.rpc.auth.DeleteRole, &corvov1.DeleteRoleRequest{Name: name}, options...)
	return err
}

// KeyRoles returns the custom roles that an API key has in addition to its own role.
func (a *Access) KeyRoles(ctx context.Context, keyHash string) ([]string, error) {
	answer, err := call(ctx, a.c, a.c.rpc.auth.ListKeyRoles, &corvov1.ListKeyRolesRequest{KeyHash: keyHash})
	return answer.GetRoles(), err
}

// AssignRole gives a custom role to an API key.
func (a *Access) AssignRole(ctx context.Context, keyHash, role string, options ...CallOption) error {
	request := &corvov1.AssignRoleRequest{KeyHash: keyHash, Role: role}
	_, err := call(ctx, a.c, a.c.rpc.auth.AssignRole, request, options...)
	return err
}

// UnassignRole takes a custom role from an API key.
func (a *Access) UnassignRole(ctx context.Context, keyHash, role string, options ...CallOption) error {
	request := &corvov1.UnassignRoleRequest{KeyHash: keyHash, Role: role}
	_, err := call(ctx, a.c, a.c.rpc.auth.UnassignRole, request, options...)
	return err
}

// NamespaceInfo describes a namespace and where it is stored.
type NamespaceInfo struct {
	Name string
	// Shard is the shard that stores the namespace, counted from 0.
	Shard int
	// LeaderID is the name of the node that leads that shard. It is empty if the server has only one shard, or during an
	// election.
	LeaderID string
}

// Namespaces returns the namespaces, sorted by name.
func (a *Access) Namespaces(ctx context.Context) ([]NamespaceInfo, error) {
	answer, err := call(ctx, a.c, a.c.rpc.namespaces.ListNamespaces, &corvov1.ListNamespacesRequest{})
	return convert(answer.GetNamespaces(), func(n *corvov1.Namespace) NamespaceInfo {
		return NamespaceInfo{n.Name, int(n.GetShard()), n.LeaderId}
	}), err
}

// CreateNamespace creates a namespace: 1 to 63 lower-case letters, digits and dashes. On a server with several shards, it
// is stored in the shard with the fewest namespaces.
func (a *Access) CreateNamespace(ctx context.Context, name string, options ...CallOption) error {
	request := &corvov1.CreateNamespaceRequest{Name: name}
	_, err := call(ctx, a.c, a.c.rpc.namespaces.CreateNamespace, request, options...)
	return err
}

// CreateNamespaceInShard creates a namespace in the given shard, counted from 0. A namespace never changes its shard, so
// the call fails if it already has another one.
func (a *Access) CreateNamespaceInShard(ctx context.Context, name string, shard int, options ...CallOption) error {
	if shard < 0 || shard > math.MaxInt32 {
		return invalid("shard", "must be from 0 to the number of shards minus 1")
	}
	request := &corvov1.CreateNamespaceRequest{Name: name, Shard: proto.Int32(int32(shard))}
	_, err := call(ctx, a.c, a.c.rpc.namespaces.CreateNamespace, request, options...)
	return err
}

// DeleteNamespace deletes a namespace and its limits. Its keys, queues and jobs stay.
func (a *Access) DeleteNamespace(ctx context.Context, name string, options ...CallOption) error {
	request := &corvov1.DeleteNamespaceRequest{Name: name}
	_, err := call(ctx, a.c, a.c.rpc.namespaces.DeleteNamespace, request, options...)
	return err
}

// RateLimits limit the requests of each key of a namespace. Beyond them, calls are refused with [RateLimited]. 0: the
// limit of the server applies.
type RateLimits struct {
	// ReadsPerSecond and WritesPerSecond are the lasting rates, above 0.
	ReadsPerSecond, WritesPerSecond float64
	// ReadBurst and WriteBurst are how many requests may come at once, at least 1.
	ReadBurst, WriteBurst float64
}

// RateLimits returns the limits of a namespace. The zero value: it has none of its own.
func (a *Access) RateLimits(ctx context.Context, namespace string) (RateLimits, error) {
	request := &corvov1.GetNamespaceRateLimitRequest{Name: namespace}
	l, err := call(ctx, a.c, a.c.rpc.namespaces.GetNamespaceRateLimit, request)
	if err != nil || l.UsingDefaults {
		return RateLimits{}, err
	}
	return RateLimits{l.GetReadRps(), l.GetWriteRps(), l.GetReadBurst(), l.GetWriteBurst()}, nil
}

// SetRateLimits replaces all limits of a namespace; the zero value removes them. It fails with [InvalidValue] if one is out
// of range, and with [NotFound] if there is no such namespace.
func (a *Access) SetRateLimits(ctx context.Context, namespace string, limits RateLimits, options ...CallOption) error {
	given := func(n float64) *float64 {
		if n == 0 {
			return nil
		}
		return &n
	}
	_, err := call(ctx, a.c, a.c.rpc.namespaces.SetNamespaceRateLimit, &corvov1.SetNamespaceRateLimitRequest{
		Name: namespace, ReadRps: given(limits.ReadsPerSecond), WriteRps: given(limits.WritesPerSecond),
		ReadBurst: given(limits.ReadBurst), WriteBurst: given(limits.WriteBurst),
	}, options...)
	return err
}
