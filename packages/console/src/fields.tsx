/** A table of fields, each with a name, a value and an optional explanation. */
import type { ComponentChildren } from 'preact';

export type Field = readonly [name: string, value: ComponentChildren, meaning?: ComponentChildren];

export const Fields = ({ fields }: { readonly fields: readonly Field[] }) => (
  <table class="fields">
    <tbody>
      {fields.map(([name, value, meaning]) => (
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
