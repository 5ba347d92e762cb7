import { useQueryClient } from "@tanstack/react-query";
import { forgetProviderSignIn } from "../api/provider.js";
import { signOut } from "../api/session.js";

export function useSignOut(): () => Promise<void> {
  const queries = useQueryClient();
  return async () => {
    forgetProviderSignIn();
    await signOut();
    await queries.resetQueries(); // asks again who this is
  };
}
