"""Keys, roles, namespaces and the audit log."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from corvo.v1 import auth_pb2 as auth
from corvo.v1 import namespace_pb2 as ns

from .connection import Calls
from .durations import moment, whole
from .views import view


@dataclass(frozen=True, slots=True)
class NamespaceInfo:
    """A namespace, and where it is stored.

    Attributes:
        shard: The shard that stores the namespace, counted from 0. It is None if the server has only one shard.
        leader_id: The name of the node that leads that shard. It is None if the server has only one shard, or during
            an election.
    """

    name: str
    shard: int | None
    leader_id: str | None


@dataclass(frozen=True, slots=True)
class Key:
    """An API key without its text. `key_hash` names it. `queue_scope` None: all queues."""

    key_hash: str
    name: str
    namespace: str
    role: str
    queue_scope: str | None
    enabled: bool
    created_at: datetime | None
    last_used_at: datetime | None
    expires_at: datetime | None


@dataclass(frozen=True, slots=True)
class NewKey:
    """A new key. `api_key` is shown only here."""

    api_key: str
    key_hash: str


@dataclass(frozen=True, slots=True)
class Identity:
    """Who the caller is, and what it may do. `open`: the server asks nobody who they are."""

    principal: str
    role: str
    roles: list[str]
    namespace: str
    queue_scope: str | None
    open: bool
    allowed: frozenset[str]

    def may(self, method: str) -> bool:
        """Whether the caller may use a method of the API, for example `JobService/CancelJob`."""
        return f"/corvo.v1.{method}" in self.allowed


@dataclass(frozen=True, slots=True)
class RateLimits:
    """Requests per second and burst of each key. None: the server's limit."""

    read_rps: float | None = None
    read_burst: float | None = None
    write_rps: float | None = None
    write_burst: float | None = None


@dataclass(frozen=True, slots=True)
class AuditEntry:
    """A change that somebody asked for, with the status that was answered."""

    id: int
    principal: str
    role: str
    namespace: str
    method: str
    path: str
    status_code: int
    created_at: datetime


@dataclass(frozen=True, slots=True)
class AuditPage:
    """Some entries of the audit log. `total`: how many match."""

    entries: list[AuditEntry]
    total: int


class Access(Calls):
    """Keys, roles, namespaces and the audit log: `client.access`. Most of it is for admins."""

    async def who_am_i(self) -> Identity:
        """Who the caller is."""
        answer = await self._connection.call("AuthService/WhoAmI", auth.WhoAmIRequest(), auth.WhoAmIResponse)
        return view(Identity, answer, allowed=frozenset(one.method for one in answer.capabilities if one.allowed))

    async def keys(self) -> list[Key]:
        """All keys."""
        answer = await self._connection.call(
            "AuthService/ListApiKeys", auth.ListApiKeysRequest(), auth.ListApiKeysResponse
        )
        return [view(Key, one) for one in answer.keys]

    async def create_key(
        self,
        name: str,
        *,
        role: str = "readonly",
        queue_scope: str = "",
        namespace: str = "",
        expires_at: datetime | None = None,
        request_id: str | None = None,
    ) -> NewKey:
        """Makes a key.

        Args:
            role: `readonly`, `worker`, `app`, `operator`, `admin`, or a custom role.
            queue_scope: Patterns like `emails.*,reports`. Default: all queues.
            namespace: Default: the caller's.
            expires_at: Default: never.
        """
        until = moment("expires_at", expires_at).isoformat() if expires_at else ""
        request = auth.SetApiKeyRequest(
            name=name, role=role, queue_scope=queue_scope, namespace=namespace, expires_at=until
        )
        return view(NewKey, await self._change("AuthService/SetApiKey", request, auth.SetApiKeyResponse, request_id))

    async def revoke_key(self, key_hash: str, *, request_id: str | None = None) -> None:
        """Ends a key, and the streams that were opened with it. Also takes the key itself."""
        request = auth.DeleteApiKeyRequest(key_hash=key_hash)
        await self._change("AuthService/DeleteApiKey", request, auth.DeleteApiKeyResponse, request_id)

    async def roles(self) -> dict[str, dict[str, list[str]]]:
        """Custom roles: for each name, the actions by resource."""
        answer = await self._connection.call("AuthService/ListRoles", auth.ListRolesRequest(), auth.ListRolesResponse)
        return {role.name: {one.resource: list(one.actions) for one in role.permissions} for role in answer.roles}

    async def set_role(
        self, name: str, permissions: Mapping[str, Sequence[str]], *, request_id: str | None = None
    ) -> None:
        """Sets a custom role: actions by resource. `write` includes each action but `read`; `*` is all."""
        words = [auth.Permission(resource=resource, actions=actions) for resource, actions in permissions.items()]
        request = auth.SetRoleRequest(name=name, permissions=words)
        await self._change("AuthService/SetRole", request, auth.SetRoleResponse, request_id)

    async def delete_role(self, name: str, *, request_id: str | None = None) -> None:
        """Deletes a custom role."""
        await self._change(
            "AuthService/DeleteRole", auth.DeleteRoleRequest(name=name), auth.DeleteRoleResponse, request_id
        )

    async def key_roles(self, key_hash: str) -> list[str]:
        """The custom roles that a key has beside its own role."""
        request = auth.ListKeyRolesRequest(key_hash=key_hash)
        return list((await self._connection.call("AuthService/ListKeyRoles", request, auth.ListKeyRolesResponse)).roles)

    async def assign_role(self, key_hash: str, role: str, *, request_id: str | None = None) -> None:
        """Gives a key a custom role."""
        request = auth.AssignRoleRequest(key_hash=key_hash, role=role)
        await self._change("AuthService/AssignRole", request, auth.AssignRoleResponse, request_id)

    async def unassign_role(self, key_hash: str, role: str, *, request_id: str | None = None) -> None:
        """Takes a custom role from a key."""
        request = auth.UnassignRoleRequest(key_hash=key_hash, role=role)
        await self._change("AuthService/UnassignRole", request, auth.UnassignRoleResponse, request_id)

    async def namespaces(self) -> list[NamespaceInfo]:
        """Returns the namespaces, sorted by name."""
        answer = await self._connection.call(
            "NamespaceService/ListNamespaces", ns.ListNamespacesRequest(), ns.ListNamespacesResponse
        )
        return [view(NamespaceInfo, one) for one in answer.namespaces]

    async def create_namespace(self, name: str, *, shard: int | None = None, request_id: str | None = None) -> None:
        """Adds a namespace: 1 to 63 lower-case letters, digits and dashes.

        Args:
            shard: The shard that will store the namespace, counted from 0. The default is the shard with the fewest
                namespaces. A namespace never changes its shard, so the call fails if it already has another one.
        """
        request = ns.CreateNamespaceRequest(name=name, shard=shard)
        await self._change("NamespaceService/CreateNamespace", request, ns.CreateNamespaceResponse, request_id)

    async def delete_namespace(self, name: str, *, request_id: str | None = None) -> None:
        """Deletes a namespace."""
        request = ns.DeleteNamespaceRequest(name=name)
        await self._change("NamespaceService/DeleteNamespace", request, ns.DeleteNamespaceResponse, request_id)

    async def rate_limits(self, namespace: str) -> RateLimits:
        """Limits of a namespace."""
        request = ns.GetNamespaceRateLimitRequest(name=namespace)
        return view(
            RateLimits,
            await self._connection.call(
                "NamespaceService/GetNamespaceRateLimit", request, ns.GetNamespaceRateLimitResponse
            ),
        )

    async def set_rate_limits(self, namespace: str, limits: RateLimits, *, request_id: str | None = None) -> None:
        """Sets the limits of a namespace. `RateLimits()` ends them."""
        request = ns.SetNamespaceRateLimitRequest(
            name=namespace,
            read_rps=limits.read_rps,
            read_burst=limits.read_burst,
            write_rps=limits.write_rps,
            write_burst=limits.write_burst,
        )
        await self._change(
            "NamespaceService/SetNamespaceRateLimit", request, ns.SetNamespaceRateLimitResponse, request_id
        )

    async def audit_log(
        self,
        *,
        principal: str = "",
        method: str = "",
        path_prefix: str = "",
        namespace: str = "",
        since: datetime | None = None,
        until: datetime | None = None,
        limit: int = 100,
        offset: int = 0,
    ) -> AuditPage:
        """Who changed what, newest first.

        Args:
            principal, path_prefix, namespace: Only such changes. Default: all.
            method: Of HTTP. Calls of the SDKs have `POST`.
            since, until: Both included, and with a time zone. Default: no limit.
            limit: 1 to 1,000.
            offset: Entries to skip.
        """
        request = auth.ListAuditLogsRequest(
            principal=principal,
            method=method,
            path_prefix=path_prefix,
            namespace=namespace,
            since=moment("since", since).isoformat() if since else "",
            until=moment("until", until).isoformat() if until else "",
            limit=whole("limit", limit, 1, 1_000),
            offset=offset,
        )
        answer = await self._connection.call("AuthService/ListAuditLogs", request, auth.ListAuditLogsResponse)
        rows = [view(AuditEntry, one, created_at=datetime.fromisoformat(one.created_at)) for one in answer.audit_logs]
        return AuditPage(rows, answer.total)
