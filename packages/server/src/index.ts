/**
 * The composition root. It reads the configuration, starts processes, and connects the other packages in them.
 *
 * - `launch.ts` and `launcher/`: the first process (`npm start`, `waiter up`), which starts and supervises the others.
 * - `process/`: the entry points of router and control processes, and their messages to the launcher.
 * - `control/`: opens what a control process is configured to use, such as its scheduler.
 * - `config/`: the schema of the configuration, and its translation into the options of other packages.
 * - `tls/`: reads certificates from files.
 */
export { type Settings, settingsSchema } from './config/schema.ts'
export { SETTINGS_SHAPE, type SettingShape } from './config/settings-shape.ts'
export { type LaunchOptions, launch } from './launch.ts'
export { type Router, startRouter } from './router/start-router.ts'
