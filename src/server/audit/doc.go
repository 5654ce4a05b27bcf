// Package audit logs who made each request and whether it was allowed.
//
// Each line is a JSON object:
//
//	time         RFC 3339 in UTC, with microseconds
//	user         the user of the token or certificate; omitted for anonymous requests and while authentication is off
//	address      the remote address; "bufconn" for this member's JSON gateway
//	forwarded    the addresses that the request claims to be forwarded for; if it came through this member's gateway, the
//	             last address can be trusted
//	certificate  the common name of the client certificate
//	method       the gRPC method, such as /etcdserverpb.KV/Put
//	targets      the keys, leases, users, roles or members concerned; at most 16, and the field "more" counts the rest
//	outcome      allowed; denied, for missing permission or credentials; or failed, for any other reason
//	code, reason the gRPC status code and message, if the request returned an error
//	revision     the store revision in the response
//
// A key that is not UTF-8 is logged in base64, as key_base64. A long key is truncated, and key_bytes holds its full length.
// Values, passwords and tokens are never logged.
//
// A unary request is logged when its response is known. A stream is logged once: at its first response, or at its end if it had
// none. Each watch on a stream gets its own line, but lease renewals do not. A later denial adds another line.
//
// A background goroutine writes the lines in order. The queue holds 4096 lines. When it is full, requests wait for the disk for at
// most 100 ms, because an unavailable store is worse than a gap in the audit log. Lines that are dropped after this timeout or
// after a write error are counted. A line {"time":…,"lost":N} marks the gap, and the member logs a warning. The metrics
// quoin_audit_lines_total and quoin_audit_lost_lines_total count written and dropped lines.
package audit
