/** An irreversible step that is due, and an obstacle that hides its evidence. */
export interface Trial {
  /** Gives the step every chance to happen. */
  attempt(): unknown;
  /** Describes the data that the step would destroy. */
  lastCopy(): unknown;
  removeObstacle(): unknown;
  isDone(): boolean | Promise<boolean>;
}
