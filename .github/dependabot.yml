# Each ecosystem gets one pull request a week. A version must be a week old, so that a bad release can be withdrawn first.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /docs, /examples/express, /examples/nestjs, /examples/nextjs]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups: { npm: { patterns: ["*"] } }
  - package-ecosystem: gomod
    directories: ["**/*"]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups: { go: { patterns: ["*"] } }
  - package-ecosystem: pip
    directories: [/sdks/python, /tools/protogen, /conformance/openapi]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups: { python: { patterns: ["*"] } }
    # The tests use the oldest versions that the SDK supports.
    ignore:
      - dependency-name: googleapis-common-protos
      - dependency-name: h2
      - dependency-name: protobuf
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/set-up]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups: { actions: { patterns: ["*"] } }
