/** Rewrites the ISO 8601 dates and times of other databases into the forms that SQLite's date functions read. */

const datePattern = /^(\d{4})-(\d\d)-(\d\d)(?:([ T])(.+))?$/;
const timePattern = /^((?:[01]\d|2[0-4]):[0-5]\d(?::[0-5]\d(?:\.\d+)?)?)( ?)(.*)$/;
const offsetPattern = /^([-+](?:0\d|1[0-4]))(?::?([0-5]\d))?$/;

/** Null if it is not a time of day, or its time zone is ambiguous. */
export function sqliteTime(text: string): string | null {
  const [, time, space, zone = ''] = timePattern.exec(text) ?? [];
  if (time === undefined) return null;
  if (/^z?$/i.test(zone)) return text;
  if (/^(?:UTC|GMT)$/i.test(zone)) return `${time}+00:00`;
  const [, hours, minutes = '00'] = offsetPattern.exec(zone) ?? [];
  return hours === undefined ? null : `${time}${space}${hours}:${minutes}`;
}

/** Null if it is not a day of the calendar, with an optional time. */
export function sqliteDate(text: string): string | null {
  const [, year, month, day, separator, rest] = datePattern.exec(text) ?? [];
  const date = new Date(0);
  date.setUTCFullYear(Number(year), Number(month) - 1, Number(day));
  if (date.getUTCMonth() + 1 !== Number(month)) return null;
  if (rest === undefined) return text;
  const time = sqliteTime(rest);
  return time === null ? null : `${year}-${month}-${day}${separator}${time}`;
}

/** Rewrites what Go (`10:00:00 -0600 CST`) and Python's logging (`10:00:00,123`) print. */
export const withPlainTime = (text: string): string =>
  text.replace(/(:\d\d),(\d)/, '$1.$2').replace(/( [-+]\d{4}) (?:[A-Z]{2,5}|[-+]\d{2,4})$/i, '$1');

/** Whether it begins with an ISO date that exists or has MySQL's zeros, and has no ambiguous time zone such as `CST`. */
export function isUnambiguousDate(text: string): boolean {
  // It would sort and compare as the same year AD.
  if (text.endsWith(' BC')) return false;
  const [, day] = /^(\d{4}-\d\d-\d\d)(?:$|[ T]\d\d:\d\d)/.exec(text) ?? [];
  if (day === undefined || /^[\d:.]+ ?(?!UTC|GMT)[a-z]{3,5}$/i.test(text.slice(day.length + 1))) return false;
  return day.includes('-00') || sqliteDate(day) !== null;
}
