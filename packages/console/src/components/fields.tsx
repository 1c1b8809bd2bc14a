/** Parts of tables: a header row, and fields with a name, a value and an optional explanation. */
import type { ComponentChildren } from 'preact';

export type Field = readonly [name: string, value: ComponentChildren, meaning?: ComponentChildren];

/** Renders a table of fields, omitting any entry that is `false`. */
export const Fields = ({ fields }: { readonly fields: readonly (Field | false)[] }) => (
  <table class="fields">
    <tbody>
      {fields
        .filter((field) => field !== false)
        .map(([name, value, meaning]) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>
              {value}
              {meaning && <small>{meaning}</small>}
            </td>
          </tr>
        ))}
    </tbody>
  </table>
);

/** Renders column names, omitting any entry that is `false`. Block counts are right-aligned. */
export const Head = ({ names }: { readonly names: readonly (string | false)[] }) => (
  <thead>
    <tr>
      {names.filter(Boolean).map((name) => (
        <th key={name} scope="col" class={name === 'blocks' ? 'number' : undefined}>
          {name}
        </th>
      ))}
    </tr>
  </thead>
);
