/** The parts of schedules that need `croner`. Load this module with `import()`, and only for a token that has one. */
export { findCronProblems } from './cron-times.ts'
export { planSchedule, type SchedulePlan } from './plan-schedule.ts'
