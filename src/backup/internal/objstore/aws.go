package objstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"quoin.dev/pkg/input"
)

func connectS3(_ context.Context, bucket string, query url.Values) (backend, error) {
	endpoint := cmp.Or(query.Get("endpoint"), os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com")
	lookup, err := parseAddressing(query, endpoint)
	if err != nil {
		return nil, err
	}
	encryption, err := parseEncryption(query)
	if err != nil {
		return nil, err
	}
	transport := newTransport()
	if file := os.Getenv("AWS_CA_BUNDLE"); file != "" {
		pem, err := input.PEM.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(input.Decode(pem)) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %s holds no PEM certificate", file)
		}
	}
	region := cmp.Or(query.Get("region"), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	creds, err := awsCredentials(transport, region)
	if err != nil {
		return nil, err
	}
	return newS3Bucket(endpoint, bucket, minio.Options{Creds: creds, Region: region, Transport: transport, BucketLookup: lookup}, encryption)
}

var errNoAWSCredentials = fmt.Errorf("%w: found no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, or attach a role", ErrDenied)

var errIncompleteAWSCredentials = fmt.Errorf("%w: the credentials are incomplete; set both the access key ID and the secret access key", ErrDenied)

// awsCredentials chooses the source of credentials. The library's chain would hide all errors and send anonymous requests.
func awsCredentials(transport http.RoundTripper, region string) (*credentials.Credentials, error) {
	home, _ := os.UserHomeDir()
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	section := profile
	if profile != "default" {
		section = "profile " + profile
	}
	for _, creds := range []*credentials.Credentials{
		credentials.NewEnvAWS(),
		credentials.New(&awsProfile{credentials.FileAWSCredentials{
			Filename: cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(cmp.Or(home, "/"), ".aws", "credentials")), Profile: profile,
		}}),
		credentials.New(&awsProfile{credentials.FileAWSCredentials{
			Filename: cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(cmp.Or(home, "/"), ".aws", "config")), Profile: section,
		}}),
	} {
		switch v, err := creds.GetWithContext(nil); {
		case v.AccessKeyID != "" && v.SecretAccessKey != "":
			return creds, nil
		case v.AccessKeyID != "" || v.SecretAccessKey != "" || errors.Is(err, errIncompleteAWSCredentials):
			return nil, errIncompleteAWSCredentials
		}
	}
	role := &awsRole{IAM: credentials.IAM{Client: &http.Client{Transport: transport, Timeout: credentialTimeout}, Region: region}}
	switch {
	case profile != "default":
		return nil, profileError(profile)
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		role.Endpoint = cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"))
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "", os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return nil, errNoAWSCredentials
	default:
		role.Endpoint = strings.TrimRight(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		role.instance, role.Client.Timeout = true, 2*time.Second // outside EC2 nothing answers
	}
	return credentials.New(role), nil
}

// awsProfile replaces the errors of a shared file, since the parser quotes lines that may hold keys.
type awsProfile struct{ credentials.FileAWSCredentials }

func (p *awsProfile) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v, err := p.FileAWSCredentials.RetrieveWithCredContext(c)
	if err != nil && strings.Contains(err.Error(), "partial static credentials") {
		return v, errIncompleteAWSCredentials
	}
	if err != nil {
		return v, profileError(strings.TrimPrefix(p.Profile, "profile "))
	}
	return v, nil
}

func profileError(profile string) error {
	return fmt.Errorf("%w: the AWS profile %q yields no credentials; give it keys or a working credential_process", ErrDenied, profile)
}

// awsRole explains why a role yields no temporary credentials.
type awsRole struct {
	credentials.IAM
	instance bool // nothing is configured, so the instance role is the last resort
}

func (r *awsRole) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v, err := r.IAM.RetrieveWithCredContext(c)
	switch _, unreachable := errors.AsType[*url.Error](err); {
	case err == nil:
		return v, nil
	case r.instance:
		return v, fmt.Errorf("%w (instance role: %v)", errNoAWSCredentials, err)
	case unreachable:
		return v, fmt.Errorf("get the role's credentials: %v; check the network", err)
	}
	return v, fmt.Errorf("%w: get the role's credentials: %v; check the role and its trust policy", ErrDenied, err)
}
