// Package token issues and verifies the auth tokens of users who authenticated with a password.
//
// --auth-token selects the kind of token:
//
//   - "simple" (the default): a random string that every member stores. A token that is not used for --auth-token-ttl seconds
//     expires. A member loses all tokens when it stops. Clients then authenticate again.
//   - "jwt,sign-method=ES256,pub-key=FILE,priv-key=FILE,ttl=5m": a signed JWT (RFC 7519) with the claims username, revision
//     and exp. Any member that has the key can verify it without stored state. A third party may issue the tokens: a member
//     with pub-key alone only verifies. The method is RS*, PS*, ES*, HS* (with 256, 384 or 512) or EdDSA; for HS* the bytes of
//     priv-key are the secret, which should be as long as the hash, and pub-key is not used.
//   - "": no tokens. Users come from client certificates only.
//
// # Key rotation
//
// The key files are read every second, and changes take effect immediately. If a file is invalid, the error is logged and the
// previous keys stay in use. pub-key may hold several verification keys. To rotate keys without rejecting any token, take each
// step on all members: add the new public key to pub-key, replace priv-key, and remove the old public key after the ttl. With
// HS*, or without pub-key, replacing the key invalidates its tokens, and clients authenticate again.
package token
