/**
 * The functions that statements may call. This lists functions that are known to be safe and deterministic, not those that are known to be
 * bad: so a new function of a later engine is not allowed by itself.
 */

/**
 * Deterministic functions: the same arguments give the same result on every replica. Transcendental functions are missing, because C
 * libraries differ in the last digit.
 */
const deterministic =
  `-> ->> abs avg ceil ceiling char coalesce concat concat_ws count cume_dist dense_rank first_value floor format glob group_concat hex
  if ifnull iif instr json json_array json_array_insert json_array_length json_error_position json_extract json_group_array json_group_object
  json_insert json_object json_patch json_pretty json_quote json_remove json_replace json_set json_type json_valid jsonb jsonb_array
  jsonb_array_insert jsonb_extract jsonb_group_array jsonb_group_object jsonb_insert jsonb_object jsonb_patch jsonb_remove jsonb_replace jsonb_set
  lag last_value lead length like likelihood likely lower ltrim match max median min mod nth_value ntile nullif octet_length
  percent_rank percentile_disc printf quote rank replace round row_number rtrim sign soundex sqrt string_agg
  substr substring sum total trim trunc typeof unhex unicode unistr unistr_quote unlikely upper zeroblob`.split(
    /\s+/,
  );

/**
 * Time and random functions. Each write carries a time and a seed, so that every replica gets the same results: see
 * node/apply/worker/deterministic-functions.ts.
 */
const timeAndRandom = [
  'current_date',
  'current_time',
  'current_timestamp',
  'date',
  'datetime',
  'julianday',
  'random',
  'randomblob',
  'strftime',
  'time',
  'timediff',
  'unixepoch',
] as const;

/** Further functions for queries, which run on one replica only. */
const forQueries =
  `acos acosh asin asinh atan atan2 atanh bm25 cos cosh degrees exp fts5_get_locale fts5_locale highlight ln log log10 log2 offsets pi pow
  power radians sin sinh snippet sqlite_compileoption_get sqlite_compileoption_used sqlite_source_id sqlite_version tan tanh`.split(
    /\s+/,
  );

/** CPUs round them differently. Only writes of command version 0 may call them. */
const rounded = ['percentile', 'percentile_cont'];

/** They return the state of the client's connection; since command version 3. */
export const functionsOfConnection: ReadonlySet<string> = new Set(['changes', 'last_insert_rowid']);
export const functionsOfWrites: ReadonlySet<string> = new Set([...deterministic, ...timeAndRandom]);
export const functionsOfOldWrites: ReadonlySet<string> = new Set([...functionsOfWrites, ...rounded]);
export const functionsOfQueries: ReadonlySet<string> = new Set([...functionsOfOldWrites, ...forQueries]);
