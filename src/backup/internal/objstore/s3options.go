package objstore

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// parseAddressing returns whether the bucket's name goes into the host name or the path. By default that depends on the endpoint.
func parseAddressing(query url.Values, endpoint string) (minio.BucketLookupType, error) {
	switch query.Get("addressing") {
	case "":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if u, err := url.Parse(endpoint); err == nil && net.ParseIP(u.Hostname()) != nil {
			return 0, errors.New("addressing=virtual needs an endpoint with a host name, not an IP address")
		}
		return minio.BucketLookupDNS, nil
	}
	return 0, errors.New("addressing must be virtual or path")
}

// serverSide requests encryption with a key that the store manages. The library has no type for aws:kms:dsse.
type serverSide struct{ algorithm, keyID string }

// Type tells the library only that reads and parts need no header.
func (serverSide) Type() encrypt.Type { return encrypt.KMS }

func (s serverSide) Marshal(h http.Header) {
	if h.Set(encrypt.SseGenericHeader, s.algorithm); s.keyID != "" {
		h.Set(encrypt.SseKmsKeyID, s.keyID)
	}
}

// parseEncryption returns nil if the bucket's default applies.
func parseEncryption(query url.Values) (encrypt.ServerSide, error) {
	s := serverSide{query.Get("sse"), query.Get("sse-kms-key-id")}
	switch kms := slices.Contains([]string{"aws:kms", "aws:kms:dsse"}, s.algorithm); {
	case s == serverSide{}:
		return nil, nil
	case s.keyID != "" && !kms:
		return nil, errors.New("sse-kms-key-id needs sse=aws:kms or sse=aws:kms:dsse")
	case !kms && s.algorithm != "AES256":
		return nil, errors.New("sse must be AES256, aws:kms or aws:kms:dsse")
	}
	return s, nil
}
