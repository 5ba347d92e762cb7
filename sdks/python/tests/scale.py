"""The sizes of tests, as in `tools/scale.ts`."""

import os


def scaled(in_test: int, in_proof: int) -> int:
    """Chooses between the value for an ordinary run and the value for `npm run prove`."""
    return in_proof if int(os.environ.get("CORVO_PROVE_SECONDS") or 0) else in_test
