/** Progress reports from an operation on machines. */

/** Absent fields keep their last value. */
export interface Progress {
  /** The numbers of completed and failed machines. */
  readonly done?: number;
  readonly failed?: number;
  readonly total?: number;
  /** The current activity, such as `waiting 12 s for the cloud's rate limit`. */
  readonly note?: string;
}
export type Report = (progress: Progress) => void;
