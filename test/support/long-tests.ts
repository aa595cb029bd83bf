// `npm run test:deployment` runs the test files that import this one.
export const TOO_LONG = 'optional: too long for CI, so npm run test:deployment runs it'

/** Why the long tests are skipped, or false. */
export const SKIPS_LONG_TESTS: string | false = process.env.TEST_LONG === undefined && TOO_LONG
