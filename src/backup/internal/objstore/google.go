package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
)

// googleBucket uses the XML API of Cloud Storage. That is the S3 protocol, with an OAuth token in place of the signature:
// https://cloud.google.com/storage/docs/xml-api/overview.
type googleBucket struct{ backend }

func connectGoogle(ctx context.Context, bucket string, query url.Values) (backend, error) {
	transport := newTransport()
	// The token source keeps this context for every refresh.
	ctx = context.WithValue(context.WithoutCancel(ctx), oauth2.HTTPClient, &http.Client{Transport: transport, Timeout: credentialTimeout})
	// Impersonation of a service account does not work with a narrower scope.
	tokens, err := google.DefaultTokenSource(ctx, "https://www.googleapis.com/auth/cloud-platform")
	if err != nil {
		return nil, fmt.Errorf("%w (%v); set GOOGLE_APPLICATION_CREDENTIALS to a credentials file, or attach a service account", ErrDenied, err)
	}
	b, err := newS3Bucket(cmp.Or(query.Get("endpoint"), "https://storage.googleapis.com"), bucket, minio.Options{
		Creds:        credentials.NewStatic("", "", "", credentials.SignatureAnonymous),
		Transport:    &oauth2.Transport{Source: tokens, Base: transport},
		Region:       "auto", // saves the request for the bucket's location, which needs another permission
		BucketLookup: minio.BucketLookupPath,
	}, nil)
	return googleBucket{b}, err
}

func (b googleBucket) explain(err error) error {
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		switch e.Response.StatusCode {
		case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden:
			return fmt.Errorf("%w (%.300v); renew the Google credentials", ErrDenied, e)
		}
	}
	return b.backend.explain(err)
}
