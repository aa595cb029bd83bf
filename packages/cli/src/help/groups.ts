/**
 * The groups of `waiter --help`, with their commands in the order in which they are listed. A test checks that every
 * command is in a group.
 */
export const GROUPS: readonly (readonly [heading: string, commands: readonly string[]])[] = [
  ['Get started:', ['up', 'deploy', 'status', 'logs', 'rollback']],
  [
    'Run an application:',
    ['open', 'run', 'secrets', 'registry', 'data', 'history', 'explain', 'restart', 'retry', 'maintenance'],
  ],
  ['Run several versions side by side:', ['tag', 'promote']],
  [
    'Edit tokens (a token is the stored description of a service):',
    ['tokens', 'show', 'export', 'apply', 'create', 'update', 'delete', 'init', 'import'],
  ],
  ['Control services and instances:', ['ping', 'kill', 'instance', 'tasks', 'ssh', 'unlock', 'simulate']],
  ['Operate a server:', ['setup', 'supervise', 'reload', 'disk', 'cluster']],
  ['Set up this command:', ['login', 'logout', 'completion', 'version', 'help']],
  ['For users of the original Waiter:', ['start', 'stop', 'ready', 'ensure-ssl', 'compare', 'token-syncer']],
]
