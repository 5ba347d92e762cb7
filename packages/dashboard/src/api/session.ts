// The signed-in user's session, which tells components what the user is allowed to do.
import type { DescMethod } from "@bufbuild/protobuf";
import { type Client, createClient } from "@connectrpc/connect";
import { AuthService, type WhoAmIResponse } from "@corvo/gen/corvo/v1/auth_pb.js";
import { createContext, useContext } from "react";
import { broadcastSignIn } from "./identity.js";
import { transport } from "./transport.js";

export const auth: Client<typeof AuthService> = createClient(AuthService, transport);

/** Completes the sentence "This action requires …". */
export const serverAdmin = "a server admin key";

/** The signed-in user and their permissions. */
export class Session {
  private readonly methods: ReadonlyMap<string, { permission: string; allowed: boolean }>;

  constructor(readonly who: WhoAmIResponse) {
    this.methods = new Map(who.capabilities.map((capability) => [capability.method, capability]));
  }

  may(method: DescMethod): boolean {
    return this.mayCall(`/${method.parent.typeName}/${method.name}`);
  }

  /** Returns true if the user may call the method with this path, such as `/corvo.v1.QueueService/ListQueues`. */
  mayCall(path: string): boolean {
    return this.methods.get(path)?.allowed ?? false;
  }

  /** Whether the user may see payloads, results and other data of jobs. */
  get readsData(): boolean {
    return this.who.capabilities.every(({ permission, allowed }) => allowed || permission !== "data:read");
  }

  /** Whether the user may poll for the state of queues, workers and the cluster. */
  get mayPoll(): boolean {
    return this.mayCall("/corvo.v1.LiveService/Poll");
  }

  /** Whether the user can add webhooks and budgets that cover all namespaces. */
  get mayCoverAllNamespaces(): boolean {
    return this.who.serverAdmin && this.who.namespace === "default";
  }

  /**
   * Server-wide webhooks and budgets can only be changed by a server admin. Returns that requirement if the user does
   * not meet it.
   */
  lacksFor({ namespace }: { namespace: string }): string | undefined {
    return namespace === "" && !this.who.serverAdmin ? serverAdmin : undefined;
  }

  /** Moving jobs lets other workers read them. Returns the permission for that if the user lacks it. */
  lacksForBulk(action: string): string | undefined {
    return action === "move" && !this.readsData ? "data:read" : undefined;
  }

  /** The permission that a method needs, like `queues:pause`. */
  needs(method: DescMethod): string {
    return this.methods.get(`/${method.parent.typeName}/${method.name}`)?.permission ?? method.name;
  }
}

export const SessionContext = createContext<Session | undefined>(undefined);

/** Returns the current session. Only components that render after sign-in may call it. */
export function useSession(): Session {
  const session = useContext(SessionContext);
  if (session === undefined) throw new Error("there is no session here");
  return session;
}

/** Exchanges a key for a cookie that scripts cannot read. Rejects if the server does not know the key. */
export async function signIn(key: string): Promise<void> {
  await auth.signIn({ key });
  broadcastSignIn();
}
