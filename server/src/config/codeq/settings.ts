// Declares the settings of the codeQ-compatible API, and their defaults.

/** Says how the tokens of producers or workers are verified. */
export type ProviderSettings =
  | { type: "jwks"; jwksUrl: string; issuer: string; audience: string; clockSkewMs: number; timeoutMs: number }
  | {
      type: "static";
      token: string;
      subject: string;
      scopes: readonly string[];
      eventTypes: readonly string[];
      claims: Readonly<Record<string, unknown>>;
    }
  | { type: "multi"; providers: readonly ProviderSettings[] };

export type BackoffPolicy = "fixed" | "linear" | "exponential" | "exp_equal_jitter" | "exp_full_jitter";

/** A rate limit in the form of a token bucket. There is no limit if either value is 0. */
export interface BucketSettings {
  requestsPerMinute: number;
  burstSize: number;
}

/** The address on which the gRPC stream for workers or for producers listens. */
export interface StreamAddress {
  host: string;
  port: number;
  /** Whether the address was set explicitly. The server then fails to start if it cannot listen there. */
  required: boolean;
}

/** The settings of the codeQ-compatible API, under codeQ's own names. */
export interface CodeqSettings {
  /** The token provider for producers. If it is undefined, they authenticate with Corvo's own credentials. */
  producer: ProviderSettings | undefined;
  worker: ProviderSettings | undefined;
  allowProducerAsWorker: boolean;
  /** Whether the header `X-Role: ADMIN` makes a producer an administrator. */
  isDevelopment: boolean;
  /**
   * Decides which tenant a token belongs to if the token does not name a tenant. `claims` uses the default tenant, and
   * `strict` uses the token's subject. With `off`, every token belongs to the default tenant.
   */
  tenancy: "claims" | "strict" | "off";
  allowedClockSkewMs: number;
  defaultLeaseSeconds: number;
  maxAttemptsDefault: number;
  /**
   * Decides what counts towards a job's maximum number of attempts. With `deliveries`, each delivery counts once. With
   * `codeq`, a NACK or an expired lease counts as a further attempt, in addition to the delivery itself.
   */
  attemptCounting: "deliveries" | "codeq";
  backoffPolicy: BackoffPolicy;
  backoffBaseSeconds: number;
  backoffMaxSeconds: number;
  /**
   * The secret for signing webhook callbacks and notifications. If the secret is empty, they are sent without codeQ's
   * signature.
   */
  webhookHmacSecret: string;
  resultWebhookMaxAttempts: number;
  resultWebhookBaseBackoffSeconds: number;
  resultWebhookMaxBackoffSeconds: number;
  subscriptionMinIntervalSeconds: number;
  /** The folder for artifacts. If it is empty, they are stored in `artifacts` in the data directory. */
  localArtifactsDir: string;
  rateLimit: Readonly<Record<"producer" | "worker" | "webhook" | "admin", BucketSettings>>;
  /**
   * The address of the gRPC stream for workers. If a stream's address is undefined, the server does not open its port.
   */
  workerStream: StreamAddress | undefined;
  producerStream: StreamAddress | undefined;
  /** codeQ's tracing settings, translated into OpenTelemetry's environment variables. */
  tracingVariables: Readonly<Record<string, string>>;
}

const unlimited: BucketSettings = { requestsPerMinute: 0, burstSize: 0 };

/**
 * These are codeQ's defaults, except that no token providers are configured and the gRPC streaming ports are turned
 * off.
 */
export const codeqDefaults: CodeqSettings = {
  producer: undefined,
  worker: undefined,
  allowProducerAsWorker: false,
  isDevelopment: false,
  tenancy: "claims",
  allowedClockSkewMs: 60_000,
  defaultLeaseSeconds: 300,
  maxAttemptsDefault: 5,
  attemptCounting: "deliveries",
  backoffPolicy: "exp_full_jitter",
  backoffBaseSeconds: 5,
  backoffMaxSeconds: 900,
  webhookHmacSecret: "",
  resultWebhookMaxAttempts: 5,
  resultWebhookBaseBackoffSeconds: 2,
  resultWebhookMaxBackoffSeconds: 60,
  subscriptionMinIntervalSeconds: 5,
  localArtifactsDir: "",
  rateLimit: { producer: unlimited, worker: unlimited, webhook: unlimited, admin: unlimited },
  workerStream: undefined,
  producerStream: undefined,
  tracingVariables: {},
};
