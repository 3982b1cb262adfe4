/** The settings under which a command runs. A SQL string declares them with PRAGMAs: see `declared-settings.ts`. */
export interface Settings {
  /** `VACUUM` runs before the command. Since command version 3. */
  readonly vacuum?: boolean;
  /** Foreign keys are not checked at all, because the rows that they refer to come later. Since command version 2. */
  readonly keysUnchecked?: boolean;
  /** Foreign keys are checked only at the end of the SQL string, and deletes do not cascade. */
  readonly keysAtEnd: boolean;
  /** A table can be renamed while views and triggers refer to missing objects, and their SQL stays unchanged. */
  readonly plainRename: boolean;
}

export const usualSettings: Settings = { keysAtEnd: false, plainRename: false };
