/**
 * The time limit of a test that takes minutes. It only catches a test that hangs: beside other tests on two slow cores,
 * a test takes up to five times as long as it does alone.
 */
export const TEST_MS_MAX = 900_000
