/** Whether a backup that the cluster has recorded is intact in its destination. Only one that was found counts. */
export type Presence =
  | { readonly state: 'found' | 'missing' }
  | { readonly state: 'damaged'; readonly why: string }
  | {
      readonly state: 'unknown';
      readonly why: string;
      /** This user or computer cannot open the destination, although others may. */
      readonly lacksAccess: boolean;
    };
