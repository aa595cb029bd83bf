/** A generated message as read-only data. The message's definition explains its fields. */
export type Fields<Message> = {
  readonly [Name in keyof Message]: Message[Name] extends (infer Item)[] ? readonly Item[] : Message[Name]
}
