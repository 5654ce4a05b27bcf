package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

func connectAzure(_ context.Context, name string, query url.Values) (backend, error) {
	client, err := azureClient(name, query.Get("endpoint"), &container.ClientOptions{ClientOptions: azcore.ClientOptions{
		Transport: &http.Client{Transport: newTransport()},
		Retry:     policy.RetryOptions{MaxRetries: attempts - 1, RetryDelay: 200 * time.Millisecond, MaxRetryDelay: 3 * time.Second},

		PerCallPolicies: []policy.Policy{startFrom{}},
	}})
	return azureContainer{client}, err
}

func azureClient(name, endpoint string, options *container.ClientOptions) (*container.Client, error) {
	// A value from a Kubernetes secret often ends in a newline.
	setting := func(name string) string { return strings.TrimSpace(os.Getenv(name)) }
	if connection := setting("AZURE_STORAGE_CONNECTION_STRING"); connection != "" {
		if endpoint != "" {
			return nil, errors.New("both the URL and AZURE_STORAGE_CONNECTION_STRING set the endpoint: remove one")
		}
		client, err := container.NewClientFromConnectionString(connection, name, options)
		if err != nil {
			return nil, fmt.Errorf("%w (%v); correct AZURE_STORAGE_CONNECTION_STRING", ErrDenied, err)
		}
		return client, nil
	}
	account := setting("AZURE_STORAGE_ACCOUNT")
	if account == "" {
		return nil, fmt.Errorf("%w: found no storage account; set AZURE_STORAGE_ACCOUNT or AZURE_STORAGE_CONNECTION_STRING", ErrDenied)
	}
	service, err := parseEndpoint(cmp.Or(endpoint, "https://"+account+".blob.core.windows.net"))
	if err != nil {
		return nil, err
	}
	address := service.JoinPath(name).String()
	if key := setting("AZURE_STORAGE_KEY"); key != "" {
		credential, err := container.NewSharedKeyCredential(account, key)
		if err != nil {
			return nil, fmt.Errorf("%w (%v); correct AZURE_STORAGE_KEY", ErrDenied, err)
		}
		return container.NewClientWithSharedKeyCredential(address, credential, options)
	}
	if token := setting("AZURE_STORAGE_SAS_TOKEN"); token != "" {
		return container.NewClientWithNoCredential(address+"?"+strings.TrimPrefix(token, "?"), options)
	}
	identity, err := azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{ClientOptions: options.ClientOptions})
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrDenied, err)
	}
	return container.NewClient(address, azureIdentity{identity}, options)
}

// azureIdentity explains why an identity yields no token.
type azureIdentity struct{ azcore.TokenCredential }

func (i azureIdentity) GetToken(ctx context.Context, options policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := i.TokenCredential.GetToken(ctx, options)
	if err == nil {
		return token, nil
	}
	failed, ok := errors.AsType[*azidentity.AuthenticationFailedError](err)
	if !ok {
		return token, fmt.Errorf("%w: found no credentials; set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, attach an identity, or run az login", ErrDenied)
	}
	detail := strings.ReplaceAll(err.Error(), "----", "") // the library draws rules around the response
	switch orZero(failed.RawResponse).StatusCode {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden:
		return token, fmt.Errorf("%w (%.800s); check the Azure identity", ErrDenied, detail)
	}
	return token, fmt.Errorf("get a token: %.800s; check the Azure identity and the network", detail)
}
