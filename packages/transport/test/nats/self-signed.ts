/** A self-signed localhost certificate and its key, for servers that clients must not trust. */
export const selfSignedKey = `-----BEGIN EC PRIVATE KEY-----
MHcCAQEEIEAWVfhjECtqcRvBc9KGu1xPQycqHcQ3rBxbZjRDZzEXoAoGCCqGSM49
AwEHoUQDQgAEEnRXzoT+oEvOWzDetrFwKCQPVJSGq2/kfgo1QwW6qtxthdrNogdl
w8hOAlKW5zhTKN2cSdwPrEdSKxpiINVJng==
-----END EC PRIVATE KEY-----
`;

export const selfSignedCertificate = `-----BEGIN CERTIFICATE-----
MIIBmzCCAUGgAwIBAgIUK9kVOSlS33myG/0nJ9163o3clAcwCgYIKoZIzj0EAwIw
FDESMBAGA1UEAwwJbG9jYWxob3N0MCAXDTI2MTIxNzE5MjQwNVoYDzIxMjYxMTIz
MTkyNDA1WjAUMRIwEAYDVQQDDAlsb2NhbGhvc3QwWTATBgcqhkjOPQIBBggqhkjO
PQMBBwNCAAQSdFfOhP6gS85bMN62sXAoJA9UlIarb+R+CjVDBbqq3G2F2s2iB2XD
yE4CUpbnOFMo3ZxJ3A+sR1IrGmIg1Umeo28wbTAdBgNVHQ4EFgQUh70h2Xk3WftB
SCYqTbl/p/zxcc4wHwYDVR0jBBgwFoAUh70h2Xk3WftBSCYqTbl/p/zxcc4wDwYD
VR0TAQH/BAUwAwEB/zAaBgNVHREEEzARgglsb2NhbGhvc3SHBH8AAAEwCgYIKoZI
zj0EAwIDSAAwRQIhALZhs6vwcf9xYJWbR5Rn2BiSGA+OgIbxXOukWKGrT5n0AiBg
1CWlB2vICycNz7NPbcOwNYfUaYn3Lw6agUj43OnYzQ==
-----END CERTIFICATE-----
`;
