/**
 * The function that computes the `data` column from a payload.
 *
 * Invariant: The result depends only on the payload, never on the server's version, stack size or
 * free memory, because `cairn verify` computes it again and reports any difference as tampering.
 */

/** PostgreSQL can parse this many levels even with the smallest `max_stack_depth`. */
const DEPTH_MAX = 256;

/** The hash of the `json_of` body that release 0.5 created. Dumps may still contain that body. */
export const JSON_OF_VERSION_1_SHA256 =
  '705a8aa6c0baeb03ecc3f08359c56a97e6abd6b53fab2a7b93c138fb589761d9';

/**
 * The body of `json_of`. It returns NULL if the payload is not JSON, is nested too deeply, or has a
 * number with a four-digit exponent, which every SELECT would expand to thousands of digits.
 *
 * `jsonb` cannot store NUL or a lone surrogate, so these become U+FFFD. Escaped backslashes and valid
 * surrogate pairs are first hidden behind U+0001, which valid JSON cannot contain.
 *
 * Names are schema-qualified, because a restore runs without a search path. Strings with backslashes
 * are dollar-quoted, because `standard_conforming_strings` may be off.
 */
export const JSON_OF_BODY_SQL = String.raw`
DECLARE doc text;
BEGIN
  doc := pg_catalog.ltrim(pg_catalog.convert_from(payload, 'UTF8'), pg_catalog.chr(65279));
  IF doc ~ '[0-9][eE][+-]?[0-9]{4}' OR pg_catalog.octet_length(doc) > ${DEPTH_MAX} +
    pg_catalog.octet_length(pg_catalog.replace(pg_catalog.replace(doc, '[', ''), '{', ''))
  THEN
    IF (SELECT bare ~ '[0-9][eE][+-]?[0-9]{4}' OR EXISTS (SELECT FROM (
          SELECT pg_catalog.sum(CASE WHEN bracket IN ('[', '{') THEN 1 ELSE -1 END) OVER (ROWS UNBOUNDED PRECEDING) AS depth
          FROM pg_catalog.unnest(pg_catalog.string_to_array(pg_catalog.regexp_replace(bare, '[^][{}]+', '', 'g'), NULL)) AS bracket
        ) AS levels WHERE depth > ${DEPTH_MAX})
      FROM pg_catalog.regexp_replace(doc, $$"(?:\\.|[^"\\])*"?$$, '', 'g') AS bare)
    THEN
      RETURN NULL;
    END IF;
  END IF;
  IF doc ~ $$\\u(0000|[dD][89a-fA-F])$$ THEN
    doc := pg_catalog.replace(doc::pg_catalog.json::text, $$\\$$, pg_catalog.chr(1) || '005c');
    doc := pg_catalog.regexp_replace(doc, $$\\u(d[89ab]..)\\u(d[c-f]..)$$, pg_catalog.chr(1) || $$\1$$ || pg_catalog.chr(1) || $$\2$$, 'gi');
    doc := pg_catalog.regexp_replace(doc, $$\\u(?:0000|d[89a-f]..)$$, pg_catalog.chr(65533), 'gi');
    doc := pg_catalog.replace(doc, pg_catalog.chr(1), pg_catalog.chr(92) || 'u');
  END IF;
  RETURN doc::pg_catalog.jsonb;
EXCEPTION WHEN data_exception THEN
  RETURN NULL;
END`;

/** Returns true if the payload is nested more deeply than `json_of` accepts. */
export function isTooDeep(payload: Buffer): boolean {
  const brackets = payload.toString('latin1').replace(/"(?:\\.|[^"\\])*"?|[^[\]{}"]+/gs, '');
  let depth = 0;
  return [...brackets].some((bracket) => {
    depth += '[{'.includes(bracket) ? 1 : -1;
    return depth > DEPTH_MAX;
  });
}
