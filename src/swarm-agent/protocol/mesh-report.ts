/** An agent's report about its mesh interface, and the leader's response. */
import * as v from 'valibot';

import { Ipv4, Key, MeshMember, PackedByNetwork } from './mesh-member.ts';
import { MESH_PHASES } from '../../schemas/mesh-phase.ts';
import { Count, Epoch, ShortText } from '../../schemas/shapes.ts';

export const MeshReport = v.object({
  key: Key,
  /** The epoch and revision of the members that the agent has applied to its interface. */
  epoch: Epoch,
  applied: Count,
  /** The revision received so far, if later than `applied`. It requests the next page. */
  heard: v.optional(Count),
  /** Whether the agent accepts packed members. */
  packed: v.optional(v.boolean(), false),
});
export type MeshReport = v.InferOutput<typeof MeshReport>;

/** The maximum members per response. One change can affect all addresses. */
const MEMBERS_MAX = 65_536;

/** The members that changed between two revisions of an epoch. From revision 0, all members. */
export const MeshChange = v.object({
  epoch: Epoch,
  after: Count,
  upTo: Count,
  members: v.pipe(v.array(MeshMember), v.maxLength(MEMBERS_MAX)),
  /** Replaces `members` for agents that accept packed members. */
  networks: v.optional(PackedByNetwork),
});
export type MeshChange = v.InferOutput<typeof MeshChange>;

/** The response to a report. The agent requests any further pages of members separately. */
export const MeshUpdate = v.object({
  /** The caller's own mesh address, and its subnet. */
  address: Ipv4,
  subnet: ShortText,
  ...MeshChange.entries,
  phase: v.optional(v.picklist(MESH_PHASES), 'used'),
});
export type MeshUpdate = v.InferOutput<typeof MeshUpdate>;
