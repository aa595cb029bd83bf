/** What the leader itself asks routers, by topic. */
export interface LeaderQuestions {
  /** Does this router reach another one by gossip? The leader asks before it declares that one dead. */
  'hears-router': { readonly argument: { readonly routerId: string }; readonly answer: boolean }
}
