// What a node may ask of the process that runs it: a restart, and the lines that it has logged.

export interface ProcessControl {
  /** A random id that changes with every start of the nodes of this process. */
  readonly startId: string;
  /** Why the last restart has kept the previous settings; undefined if it has not. */
  readonly restartProblem: string | undefined;
  /** Rejects, with the cause and the remedy, if the nodes could not start again. It changes nothing. */
  checkRestart(): Promise<void>;
  /** Begins a graceful shutdown, after which the nodes start again. */
  restart(): void;
  /** The latest lines of the log, oldest first. */
  recentLog(): string;
}
