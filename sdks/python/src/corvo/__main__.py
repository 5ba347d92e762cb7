"""`python -m corvo` is the same as `corvo-worker`."""

from .command import main

if __name__ == "__main__":
    main()
