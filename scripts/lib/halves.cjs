// The two halves of docs/internals/architecture.md. Paths are below packages/. `npm run layers` checks them.

/** What `waiter deploy` adds to the autoscaler. */
const APPLICATION_PARTS = [
  'applications/',
  'releases/',
  'cluster/src/data/',
  'cluster/src/releases/',
  'drivers/src/applications/',
  'drivers/src/kubernetes/tasks/',
  'drivers/src/tasks/',
  'leader/src/applications.ts',
  'leader/src/schedules/',
  'leader/src/secrets/',
  'leader/src/steps/',
  'leader/src/tasks/',
  'protocol/src/releases/',
  'router/src/schedules/',
]

/** These packages put the halves together, or offer both to users. All other source files are the core. */
const ABOVE_BOTH = ['api/', 'cli/', 'server/', 'testkit/']

module.exports = { ABOVE_BOTH, APPLICATION_PARTS }
