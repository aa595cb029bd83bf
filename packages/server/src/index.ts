/**
 * The composition root. It reads the configuration, starts processes, and connects the other packages in them.
 *
 * - `launch.ts` and `launcher/`: the first process (`npm start`, `waiter up`), which starts and supervises the others.
 *   `@waiter/server/launch` exports it separately, so that it loads no router.
 * - `router/` and `control/`: the entry points of router and control processes, which build their parts.
 *   `control/applications/` builds those of the application half.
 * - `process/`: starts and supervises child processes, and defines their messages to the launcher.
 * - `config/`: the schema of the configuration, and its translation into the options of other packages.
 * - `decisions/`: refuses a start or an upgrade that needs a decision of the operator.
 * - `tls/`: reads certificates from files.
 */
export { findEngineSocket } from './config/engine-socket.ts'
export { settingsSchema } from './config/schema.ts'
export { SETTINGS_SHAPE, type SettingShape } from './config/settings-shape.ts'
export { type Router, startRouter } from './router/start-router.ts'
