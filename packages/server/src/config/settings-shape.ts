import { z } from 'zod'
import { settingsSchema } from './schema.ts'

/** The schema as data. Documentation, environment variables and the redaction of secrets are derived from it. */
export interface SettingShape {
  readonly type?: string
  readonly description?: string
  readonly default?: unknown
  readonly properties?: Readonly<Record<string, SettingShape>>
  /** False if no other keys are allowed. For a map with arbitrary keys, the shape of its values. */
  readonly additionalProperties?: boolean | SettingShape
  readonly anyOf?: readonly SettingShape[]
  readonly items?: boolean | SettingShape
  readonly enum?: readonly unknown[]
  readonly const?: unknown
  readonly minimum?: number
  readonly maximum?: number
  /** If true, the value is redacted in `/settings`. */
  readonly secret?: boolean
}

/** The shape of the whole configuration. */
export const SETTINGS_SHAPE: SettingShape = z.toJSONSchema(settingsSchema, { io: 'input' }) as SettingShape

/** Returns the shape of a key in a map, or undefined if the map does not allow that key. */
export function shapeOfKey(shape: SettingShape, key: string): SettingShape | undefined {
  if (shape.properties !== undefined && Object.hasOwn(shape.properties, key)) return shape.properties[key]
  const { additionalProperties } = shape
  return typeof additionalProperties === 'object' ? additionalProperties : undefined
}
