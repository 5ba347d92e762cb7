// Describes an API call as data, so that the dashboard can send it, or copy it as a `corvo` or `curl` command.
import {
  create,
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
  toJsonString,
} from "@bufbuild/protobuf";
import { chosenNamespace, namespaceHeaders } from "./namespace.js";
import { quoted } from "./shell.js";
import { apiUrl } from "./transport.js";

/**
 * Describes an API request, so that it can be sent, checked against the user's permissions, or copied as a shell
 * command.
 */
export interface Call<Response = unknown> {
  readonly method: DescMethodUnary;
  readonly input: MessageInitShape<DescMessage>;
  /** The equivalent CLI command, or empty if there is none. */
  readonly command: string;
  /**
   * Names the occasion that the request answers, such as one wait of a step. It becomes the request ID, so that only the
   * first of several people who answer it has an effect.
   */
  readonly onceFor?: string;
  /** This field only carries the type of the response, and never has a value. */
  readonly response?: Response;
}

export function call<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  input: MessageInitShape<I>,
  command = "",
): Call<MessageShape<O>> {
  return { method: method as unknown as DescMethodUnary, input, command };
}

export const commandOf = ({ command }: Call): string => inNamespace(command);

/** A command line, in the namespace that was chosen. */
export function inNamespace(command: string): string {
  return chosenNamespace === "" || command === "" ? command : `${command} -n ${quoted(chosenNamespace)}`;
}

/** Formats a request as a curl command. `open` means that authentication is off, so no key is needed. */
export function curlOf({ method, input }: Call, open: boolean): string {
  const json = toJsonString(method.input, create(method.input, input));
  const headers = Object.entries({ "Content-Type": "application/json", ...namespaceHeaders(chosenNamespace) });
  return [
    `curl ${quoted(`${apiUrl}/${method.parent.typeName}/${method.name}`)}`,
    ...headers.map(([name, value]) => `-H ${quoted(`${name}: ${value}`)}`),
    ...(open ? [] : [`-H "X-API-Key: $CORVO_API_KEY"`]),
    `-d ${quoted(json)}`,
  ].join(" ");
}
