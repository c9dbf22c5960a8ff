// Tells from its text that a statement only reads. Whatever this cannot tell counts as a write.

const QUERY = /^[\s(]*(select|with|values|table)\b/;
const WRITING = /\b(insert|update|delete|merge|into|share)\b|;\s*\S/;
const WITHOUT_ROWS = /^\s*(savepoint|release|show|rollback(\s+(work|transaction))?\s+to|set\s+(local|transaction))\b[^;(]*[\s;]*$/;
const CALL = /([^\s(),=<>!+*/%|&:[-]+)\s*\(/g;
/** The keywords and built-in functions that may precede a parenthesis. Any other function may write. */
const HARMLESS = new Set(
  `all and any array as between by case cast distinct else except exists filter from having in index intersect join lateral like limit
  materialized not offset on or over row select some then union using values when where abs array_agg avg char coalesce concat count date
  date_trunc decimal extract greatest group_concat if ifnull json_agg json_build_object jsonb_agg jsonb_build_object least length lower max
  min now nullif numeric rank round row_number string_agg substring sum timestamp to_char trim upper varchar`.split(/\s+/),
);

/** `code` is a statement without its literals, quoted names and comments. */
export function isReadingCode(code: string): boolean {
  code = code.toLowerCase();
  if (WITHOUT_ROWS.test(code)) return true;
  return QUERY.test(code) && !WRITING.test(code) && [...code.matchAll(CALL)].every(([, name]) => HARMLESS.has(name!));
}
