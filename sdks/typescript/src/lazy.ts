import type { DescService } from "@bufbuild/protobuf";
import { type Client, createClient, type Transport } from "@connectrpc/connect";

/** A plain object that gets its properties when it is first used. */
export function lazy<T extends object>(make: () => T): T {
  const traps = ["get", "has", "ownKeys", "getOwnPropertyDescriptor", "defineProperty", "deleteProperty"] as const;
  const handler: Record<string, unknown> = {};
  for (const trap of traps)
    handler[trap] = (target: T, ...rest: unknown[]) => {
      Object.assign(target, make());
      for (const name of traps) delete handler[name];
      return Reflect.apply(Reflect[trap], undefined, [target, ...rest]);
    };
  return new Proxy({} as T, handler);
}

/** A client that does not look at its service before it is used. See `lazy-descriptors.ts`. */
export function lazyClient<Service extends DescService>(service: Service, transport: Transport): Client<Service> {
  return lazy(() => createClient(service, transport));
}
