/**
 * The text of a health check, `name: detail`, for the admin port and for the status beside a trace. Four checks end with an error of the
 * application's state machine, database or backup store, which may quote its data. Only the code of that error stays.
 */
export const shareableCheck = (text: string): string =>
  text.replace(/^((?:backups|log|participants|snapshots): .*?)(: [A-Z]+(?:_[A-Z]+)+)?: .*/s, '$1$2');
