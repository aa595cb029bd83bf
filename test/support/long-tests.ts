/** Why the long tests of installation and deployment are skipped, or false. */
export const SKIPS_LONG_TESTS: string | false = process.env.TEST_LONG === undefined && 'run by npm run test:deployment'
