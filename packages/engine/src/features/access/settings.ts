// The table of the server's single settings for access, which also has a mark for each deleted namespace.

import { SetSsoSettingsRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import { defineTable } from "../../core/table.js";

/**
 * The rows are "sso", "auth_secret", and the marks of `deleted-namespaces.ts`. After the first enabled API key, `hadKeys`
 * requires authentication permanently.
 */
export const settings = defineTable({
  kind: 20,
  owner: "server",
  administrative: true,
  value: SetSsoSettingsRequestSchema,
  numbers: ["updatedMs"],
  flags: ["hadKeys"],
});
