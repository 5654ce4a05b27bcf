package objstore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// A sourceError comes from the reader that was passed to Put, so it says nothing about the store.
type sourceError struct{ error }

// A rejection is a response that a retry does not change, and for which there is no sentinel.
type rejection struct{ error }

// oneLine prints an error on one line and without the queries of URLs, which can hold signatures.
type oneLine struct{ error }

var urlQuery = regexp.MustCompile(`(https?://[^\s"?]*)\?[^\s"]*`)

func (e oneLine) Error() string {
	return strings.Join(strings.Fields(urlQuery.ReplaceAllString(e.error.Error(), "$1")), " ")
}

func (e oneLine) Unwrap() error { return e.error }

// explainResponse translates an error response. The codes of the three providers do not collide.
func explainResponse(status int, code, message string) error {
	detail := strings.TrimSpace(fmt.Sprintf("HTTP %d %s", status, code))
	if message != "" {
		detail += fmt.Sprintf(": %.300s", strings.TrimSuffix(message, "."))
	}
	switch code {
	case "NoSuchKey", "BlobNotFound":
		return ErrNotFound
	case "NoSuchBucket", "ContainerNotFound", "InvalidBucketName", "InvalidResourceName":
		return fmt.Errorf("%w; create it or correct the URL", ErrNoBucket)
	case "AuthorizationHeaderMalformed", "InvalidRegion", "PermanentRedirect", "IllegalLocationConstraintException":
		return fmt.Errorf("%w (%s); check the region", ErrDenied, detail)
	case "InvalidObjectState", "BlobArchived", "BlobBeingRehydrated":
		return rejection{fmt.Errorf("the object is in an archive class (%s); restore it with the provider's tools", detail)}
	case "OperationAborted", "ConditionalRequestConflict": // conflicts that a retry resolves
		return fmt.Errorf("%s; try again", detail)
	case "RequestTimeTooSkewed":
		return fmt.Errorf("%s; correct this machine's clock", detail)
	case "QuotaExceeded", "XMinioAdminBucketQuotaExceeded":
		status = http.StatusInsufficientStorage
	case "ExpiredToken", "InvalidToken", "InvalidAccessKeyId", "InvalidAuthenticationInfo":
		status = http.StatusForbidden
	}
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("%w (%s); check the credentials and their permissions", ErrDenied, detail)
	case http.StatusMethodNotAllowed, http.StatusConflict, http.StatusPreconditionFailed, http.StatusLocked:
		return rejection{fmt.Errorf("%s; check the bucket's retention locks and policy", detail)}
	case http.StatusInsufficientStorage:
		return fmt.Errorf("%w (%s); free space or raise the quota", ErrFull, detail)
	}
	return fmt.Errorf("%s; check the endpoint and the store's health", detail)
}

// explainTransport translates the error of a request that got no complete response.
func explainTransport(err error) error {
	cause := err
	if e, ok := errors.AsType[*url.Error](err); ok {
		cause = e.Err
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%v; check the endpoint, or trust its certificate authority (for S3 with AWS_CA_BUNDLE)", cause)
	}
	if _, ok := errors.AsType[net.Error](err); ok {
		// The cause is not wrapped, so that callers cannot mistake it for io.EOF or their own deadline.
		return fmt.Errorf("%v; check the endpoint and the network", cause)
	}
	return err
}
