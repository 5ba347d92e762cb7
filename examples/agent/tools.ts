// The tools that the agent can use. A real application would query its database and call its payment provider.
export const dollars = (cents: number) => `$${(cents / 100).toFixed(2)}`;

export async function lookUpOrder(order: string): Promise<string> {
  return `Order ${order} is a teapot for $40.00.`;
}

/** A step can run twice after a crash. Send the key to your payment provider, so that it refunds only once. */
export async function refund(order: string, cents: number, _idempotencyKey: string): Promise<string> {
  return `Refunded ${dollars(cents)} for order ${order}.`;
}
