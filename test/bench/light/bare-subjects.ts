/** The NATS subjects of the baseline cluster. */
export const SUBMISSION = 'bare.submission';
export const APPEND = 'bare.append';
export const ACKNOWLEDGEMENT = 'bare.acknowledgement';
