import * as v from 'valibot';

/** The engines' use of the mesh. While they are `entering` or `leaving`, Docker's ports are also open outside it. */
export const MESH_PHASES = ['used', 'entering', 'leaving', 'left'] as const;
export type MeshPhase = (typeof MESH_PHASES)[number];

/** How the engines connect to each other. `phase` shows whether a migration is in progress. */
export const NetworkStatus = v.object({
  kind: v.picklist(['private', 'mesh']),
  subnet: v.nullable(v.pipe(v.string(), v.maxLength(256))),
  phase: v.optional(v.picklist(MESH_PHASES)),
});
