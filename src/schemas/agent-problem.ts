/** A problem as an agent reports it. The operator's side chooses the severity and the commands from its kind. */
import * as v from 'valibot';

export const AgentProblem = v.object({
  /** Any word, because a later release may add kinds. */
  kind: v.pipe(v.string(), v.regex(/^[a-z-]{1,40}$/)),
  /** The node or datacenter, if several problems of this kind can exist at once. */
  name: v.nullable(v.string()),
  message: v.string(),
});
export type AgentProblem = v.InferOutput<typeof AgentProblem>;

export function agentProblem(kind: string, message: string, name: string | null = null): AgentProblem {
  return { kind, name, message };
}

/** One problem for each kind that has a message. */
export function agentProblems(messages: Readonly<Record<string, string | null | undefined>>): AgentProblem[] {
  return Object.entries(messages).flatMap(([kind, message]) => (message == null ? [] : agentProblem(kind, message)));
}
