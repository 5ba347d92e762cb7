/** Meaning of a Content-Type for an RPC request. */
export interface RpcType {
  protocol: "connect" | "grpc" | "grpc-web";
  /** True: messages have envelopes, in all protocols except Connect unary. */
  enveloped: boolean;
  json: boolean;
  /** Content-Type of the response. */
  contentType: string;
}

const types: readonly RpcType[] = [
  { protocol: "connect", enveloped: false, json: false, contentType: "application/proto" },
  { protocol: "connect", enveloped: false, json: true, contentType: "application/json" },
  { protocol: "connect", enveloped: true, json: false, contentType: "application/connect+proto" },
  { protocol: "connect", enveloped: true, json: true, contentType: "application/connect+json" },
  { protocol: "grpc", enveloped: true, json: false, contentType: "application/grpc" },
  { protocol: "grpc", enveloped: true, json: false, contentType: "application/grpc+proto" },
  { protocol: "grpc", enveloped: true, json: true, contentType: "application/grpc+json" },
  { protocol: "grpc-web", enveloped: true, json: false, contentType: "application/grpc-web" },
  { protocol: "grpc-web", enveloped: true, json: false, contentType: "application/grpc-web+proto" },
  { protocol: "grpc-web", enveloped: true, json: true, contentType: "application/grpc-web+json" },
];
const byName = new Map(types.map((type) => [type.contentType, type]));

/** Reports whether a request to a stream has one message without an envelope, and gets one such response. */
export function isSingleExchange(contentType: string | undefined): boolean {
  return rpcType(contentType)?.enveloped === false;
}

/** Undefined: an unsupported type, for which the response is 415. */
export function rpcType(contentType: string | undefined): RpcType | undefined {
  if (contentType === undefined) return undefined;
  const exact = byName.get(contentType);
  if (exact !== undefined) return exact;
  const [name, ...parameters] = contentType.toLowerCase().split(";");
  const type = byName.get(name!.trim());
  // The charset parameter has no effect. Any other parameter would have a meaning that is not supported.
  if (!parameters.every((p) => type?.json === true && /^\s*charset="?utf-?8"?\s*$/.test(p))) return undefined;
  return type;
}

/** Supported types of a method, for the header Accept-Post of a 415. */
export function acceptPost(unary: boolean, singleExchange: boolean): string {
  return types
    .filter((type) => type.protocol !== "connect" || (unary ? !type.enveloped : type.enveloped || singleExchange))
    .map((type) => type.contentType)
    .join(", ");
}

const jsonBody = /^\s*(application\/(json|[\w.+-]+\+json|x-www-form-urlencoded)|text\/json)\s*(;|$)/i;

/**
 * True if a REST body of this type can be read as JSON. Clients that set no type may send a default: `curl -d` uses
 * `application/x-www-form-urlencoded`.
 */
export function mayBeJson(contentType: string | undefined): boolean {
  return (
    contentType === undefined || contentType === "application/json" || contentType === "" || jsonBody.test(contentType)
  );
}
