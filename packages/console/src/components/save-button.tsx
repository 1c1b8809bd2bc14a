/** Buttons that download the files that an auditor needs. */
import { useState } from 'preact/hooks';
import type { WatchProps } from '../model/channel-watch.ts';

/** Saves a blob as a browser download. */
function saveFile(name: string, content: Blob): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(content);
  link.download = name;
  link.click();
  // The download will have started by the time the URL is revoked.
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}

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
