package objstore

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

func TestInvalidLocations(t *testing.T) {
	f := newFake(t, "")
	setenv(t, "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY="+secret, "AWS_ENDPOINT_URL="+f.URL, "AZURE_STORAGE_ACCOUNT=account")
	for _, location := range []string{
		"", "s3:/bucket", "s3://", "s3:///prefix", "s3://HOST/bucket", "s3://bucket/../a", "s3://bucket#a", "ftp://bucket",
		"file://relative/path", "file://", "file:///path?region=r",
		"s3://id:SECRET@bucket", "s3://id:SECRET/more@bucket", "s3://bucket?key=SECRET", "s3://bucket?SECRET", "s3://bucket?region=a;SECRET",
		"s3://bucket?region=a&region=b", "s3://bucket?endpoint=", "s3://bucket?endpoint=HOST", "s3://bucket?endpoint=http://HOST/path",
		"s3://bucket?endpoint=http://id:SECRET@HOST", "gs://bucket?region=r",
		"s3://bucket?addressing=dns", "s3://bucket?addressing=virtual&endpoint=http://HOST", "s3://bucket?sse=SECRET",
		"s3://bucket?sse-kms-key-id=a", "s3://bucket?sse=AES256&sse-kms-key-id=a", "gs://bucket?sse=AES256",
		"azblob://bucket?sig=SECRET", "azblob://bucket?endpoint=http://HOST?sig=SECRET",
	} {
		t.Run(location, func(t *testing.T) {
			_, err := Open(t.Context(), strings.NewReplacer("SECRET", secret, "HOST", f.Listener.Addr().String()).Replace(location))
			wantError(t, err, nil)
		})
	}
}

// serveRoles plays Amazon's services for temporary credentials. The key's ID names the service.
func serveRoles(w http.ResponseWriter, r *http.Request) {
	const keys = `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "key"}`
	switch {
	case r.FormValue("WebIdentityToken") == secret:
		fmt.Fprint(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
			<Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>key</SecretAccessKey></Credentials>
			</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
	case r.Header.Get("Authorization") == secret:
		fmt.Fprintf(w, keys, "pod")
	case strings.HasSuffix(r.URL.Path, "/role"):
		fmt.Fprintf(w, keys, "instance")
	case strings.HasPrefix(r.URL.Path, "/latest/"):
		fmt.Fprint(w, "role")
	default:
		refuse(w, http.StatusForbidden, "AccessDenied")
	}
}

func TestCredentials(t *testing.T) {
	roles, token := serve(t, serveRoles).URL, tempFile(t, secret)
	profile := func(section, id string) string {
		return tempFile(t, fmt.Sprintf("[%s]\naws_access_key_id = %s\naws_secret_access_key = %s\n", section, id, secret))
	}
	setenv(t, "AWS_EC2_METADATA_SERVICE_ENDPOINT="+roles, "AWS_ENDPOINT_URL_STS="+roles, "AWS_EC2_METADATA_DISABLED=false")
	const denied = ""
	for _, c := range []struct {
		name, scheme, want string
		env                []string
	}{
		{"variables", "s3", "=env/", []string{"AWS_ACCESS_KEY_ID=env", "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_CONFIG_FILE=" + profile("default", "config")}},
		{"credentials file", "s3", "=file/", []string{"AWS_SHARED_CREDENTIALS_FILE=" + profile("default", "file")}},
		{"config file", "s3", "=config/", []string{"AWS_PROFILE=p", "AWS_CONFIG_FILE=" + profile("profile p", "config")}},
		{"web identity", "s3", "=web/", []string{"AWS_WEB_IDENTITY_TOKEN_FILE=" + token}},
		{"pod identity", "s3", "=pod/", []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI=" + roles, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=" + token}},
		{"instance role", "s3", "=instance/", nil},
		{"region of the bucket", "s3", "/reported/s3/", nil},
		{"region of the variable", "s3", "/moon/s3/", []string{"AWS_REGION=moon"}},
		{"none", "s3", denied, []string{"AWS_EC2_METADATA_DISABLED=true"}},
		{"no instance role", "s3", denied, []string{"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + roles + "/none"}},
		{"half a key", "s3", denied, []string{"AWS_SECRET_ACCESS_KEY=" + secret}},
		{"broken profile", "s3", denied, []string{"AWS_PROFILE=p", "AWS_SHARED_CREDENTIALS_FILE=" + token}},
		{"refused role", "s3", denied, []string{"AWS_WEB_IDENTITY_TOKEN_FILE=" + tempFile(t, "other")}},
		{"broken file", "gs", denied, []string{"GOOGLE_APPLICATION_CREDENTIALS=" + token}},
		{"revoked", "gs", denied, []string{googleLogin(t, http.StatusBadRequest)}},
		{"key", "azblob", "SharedKey a:", []string{"AZURE_STORAGE_ACCOUNT=a", "AZURE_STORAGE_KEY=" + secret}},
		{"broken key", "azblob", denied, []string{"AZURE_STORAGE_ACCOUNT=a", "AZURE_STORAGE_KEY=!" + secret}},
		{"no account", "azblob", denied, nil},
	} {
		t.Run(c.scheme+"/"+c.name, func(t *testing.T) {
			setenv(t, c.env...)
			s, err := Open(t.Context(), c.scheme+"://bucket?endpoint="+newFake(t, c.want).URL)
			if err == nil {
				err = put(t, s, "a")
			}
			if c.want == denied {
				wantError(t, err, ErrDenied)
			} else {
				check(t, err)
			}
		})
	}
}

func TestS3EndpointAndAuthorityFromEnvironment(t *testing.T) {
	server := httptest.NewTLSServer(newFake(t, ""))
	defer server.Close()
	g := target{base: "s3://bucket"}
	setenv(t, "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY="+secret, "AWS_ENDPOINT_URL="+server.URL)
	wantError(t, put(t, g.open(t, ""), "a"), nil)
	t.Setenv("AWS_CA_BUNDLE", tempFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))))
	check(t, put(t, g.open(t, ""), "a"))
	t.Setenv("AWS_ENDPOINT_URL_S3", newFake(t, "another key").URL)
	wantError(t, put(t, g.open(t, ""), "a"), ErrDenied)
}

func TestAzureConnectionString(t *testing.T) {
	for credential, want := range map[string]string{"AccountName=a;AccountKey=": "SharedKey a:", "SharedAccessSignature=sig=": "sig=" + secret} {
		t.Setenv("AZURE_STORAGE_CONNECTION_STRING", "BlobEndpoint="+newFake(t, want).URL+";"+credential+secret+"\n")
		check(t, put(t, target{base: "azblob://bucket"}.open(t, ""), "a"))
	}
}

func TestAzureIdentity(t *testing.T) {
	server := httptest.NewTLSServer(newFake(t, "Bearer "+secret)) // tokens need TLS
	defer server.Close()
	try := func() error {
		client, err := azureClient("bucket", server.URL, &container.ClientOptions{ClientOptions: azcore.ClientOptions{Transport: server.Client()}})
		check(t, err)
		return put(t, &store{backend: azureContainer{client}}, "a")
	}
	t.Setenv("AZURE_STORAGE_ACCOUNT", "a")
	wantError(t, try(), ErrDenied)

	tokens := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"access_token": %q, "expires_in": 3600}`, secret)
	})
	setenv(t, "IDENTITY_ENDPOINT="+tokens.URL, "IDENTITY_HEADER=h", "AZURE_TOKEN_CREDENTIALS=ManagedIdentityCredential")
	check(t, try())
}
