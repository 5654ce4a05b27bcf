package objstore

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

// azureContainer stores objects as block blobs.
type azureContainer struct{ client *container.Client }

// put leaves the blocks of a failed upload to Azure, which has no request to abort one. They are not listed, and expire after a week.
func (c azureContainer) put(ctx context.Context, key string, r io.Reader) error {
	first, last, err := firstPart(ctx, r, partBytes)
	if err != nil {
		return err
	}
	blob := c.client.NewBlockBlobClient(key)
	if last {
		_, err := blob.Upload(ctx, streaming.NopCloser(bytes.NewReader(first)), nil)
		return err
	}
	// The IDs of a blob's blocks must have one length, and differ from those of a concurrent upload.
	upload := rand.Text()
	blockID := func(index int) string {
		return base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%s%07d", upload, index))
	}
	count, err := sendParts(ctx, first, r, parallelParts, func(ctx context.Context, index int, data []byte) error {
		_, err := blob.StageBlock(ctx, blockID(index), streaming.NopCloser(bytes.NewReader(data)), nil)
		return err
	})
	if err != nil {
		return err
	}
	blocks := make([]string, count)
	for i := range blocks {
		blocks[i] = blockID(i)
	}
	_, err = blob.CommitBlockList(ctx, blocks, nil)
	return err
}

func (c azureContainer) get(ctx context.Context, key string, offsetBytes int64) (tail, error) {
	client := c.client.NewBlobClient(key)
	response, err := client.DownloadStream(ctx, &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: offsetBytes}})
	if err != nil {
		return tail{}, err
	}
	if response.ContentRange == nil {
		offsetBytes = 0
	}
	if response.ContentLength != nil {
		return tail{response.Body, offsetBytes, offsetBytes + *response.ContentLength}, nil
	}
	properties, err := client.GetProperties(ctx, nil) // a proxy has dropped the length
	if err != nil {
		response.Body.Close()
	}
	return tail{response.Body, offsetBytes, orZero(properties.ContentLength)}, err
}

func (c azureContainer) list(ctx context.Context, prefix, start string, fn func(string, int64) bool) error {
	ctx = context.WithValue(ctx, startFrom{}, start)
	for pager := c.client.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &prefix}); pager.More(); {
		page, err := pager.NextPage(ctx)
		if err != nil {
			return err
		}
		if page.Segment == nil {
			return errors.New("the response is not a listing; check the endpoint")
		}
		for _, item := range page.Segment.BlobItems {
			// Accounts with a hierarchical namespace also list directories.
			properties := orZero(item.Properties)
			if orZero(properties.ResourceType) != "directory" && !fn(orZero(item.Name), orZero(properties.ContentLength)) {
				return nil
			}
		}
	}
	return nil
}

// startFrom is a policy that sets the start of a listing, and the context key for that. The library's pagers drop their StartFrom option.
type startFrom struct{}

func (startFrom) Do(request *policy.Request) (*http.Response, error) {
	raw := request.Raw()
	if start, _ := raw.Context().Value(startFrom{}).(string); start != "" && raw.URL.Query().Get("comp") == "list" {
		raw.URL.RawQuery += "&startFrom=" + strings.ReplaceAll(url.QueryEscape(start), "+", "%20")
	}
	return request.Next()
}

func (c azureContainer) delete(ctx context.Context, key string) error {
	_, err := c.client.NewBlobClient(key).Delete(ctx, nil)
	return err
}

func (c azureContainer) explain(err error) error {
	if response, ok := errors.AsType[*azcore.ResponseError](err); ok {
		return explainResponse(response.StatusCode, response.ErrorCode, "") // the body can quote the signature
	}
	return explainTransport(err)
}

func orZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
