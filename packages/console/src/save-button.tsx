/** Buttons that download the files that an auditor needs. */
import { useState } from 'preact/hooks';
import { saveFile } from './save-file.ts';
import type { WatchProps } from './watch.ts';

export function SaveButton(props: {
  readonly label: string;
  readonly file: string;
  readonly load: () => Promise<Blob>;
}) {
  const [fault, setFault] = useState('');
  const save = async (): Promise<void> => {
    setFault('');
    try {
      saveFile(props.file, await props.load());
    } catch (error) {
      setFault(`The file was not saved. ${(error as Error).message}`);
    }
  };
  return (
    <span>
      <button type="button" onClick={save}>
        {props.label}
      </button>{' '}
      <span class="bad" role="alert">
        {fault}
      </span>
    </span>
  );
}

export const SaveGenesis = ({ watch: { info, verification } }: WatchProps) => (
  <SaveButton
    label="Save block 0 (genesis file)"
    file={`${info.channel}.genesis`}
    load={async () => new Blob([(await verification.certification.genesis()).slice()])}
  />
);
