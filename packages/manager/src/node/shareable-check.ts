/**
 * The text of a health check, `name: detail`, for the admin port and for the status beside a trace. Three checks end with an error of the
 * application's state machine or database, which may quote its data. Only the code of that error stays.
 */
export const shareableCheck = (text: string): string =>
  text.replace(/^((?:log|participants|snapshots): .*?)(: [A-Z]+(?:_[A-Z]+)+)?: .*/s, '$1$2');
