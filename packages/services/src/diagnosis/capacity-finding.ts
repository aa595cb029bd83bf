/** What the leader has seen of the effect of more instances, and of more requests at once. */
export interface CapacityFinding {
  /** The last growth in instances that was measured while requests waited. */
  readonly growth?: {
    readonly from: number
    readonly to: number
    readonly answersBefore: number
    readonly answersAfter: number
    readonly hasHelped: boolean
  }
  /** Set while the service gets at most `slots` requests at once, because `slotsBefore` gave no more answers. Answers are per second. */
  readonly ceiling?: { readonly slots: number; readonly slotsBefore: number; readonly answers: number }
  /** True while no further instance starts because the instances answer nothing, or work for clients that have left. */
  readonly isStalled?: boolean
}
