package command

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/cli"
	"quoin.dev/utl/internal/storefile"
)

// rangesCommand lets quoinctl, which reads no data files, read the keys of a snapshot.
func (a *app) rangesCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "ranges FILE",
		Hidden: true,
		Short:  "Answer quoinctl's range requests from a snapshot",
		Long: "Describe a snapshot in one line of JSON. Then answer the requests on stdin until it is closed. Each is a\n" +
			"letter and a size-delimited message: R and a RangeRequest get a RangeResponse, and D and a\n" +
			"WatchCreateRequest get a WatchResponse with the next deletions. The file is not changed.",
		Example: cli.Examples(a.Name, "ranges backup.db < requests.bin"),
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			keys, err := storefile.OpenKeys(args[0], a.fileOptions(), a.progress("verifying the checksum", 0))
			if err != nil {
				return cli.Failed(err)
			}
			return cli.Failed(errors.Join(a.answerRanges(keys, bufio.NewReader(cmd.InOrStdin())), keys.Close()))
		},
	}
}

func (a *app) answerRanges(keys *storefile.Keys, requests *bufio.Reader) error {
	if err := json.NewEncoder(a.Stdout).Encode(keys); err != nil {
		return err
	}
	for {
		kind, err := requests.ReadByte()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		response, err := a.answer(keys, kind, requests)
		if err != nil {
			return err
		}
		if _, err := protodelim.MarshalTo(a.Stdout, response); err != nil {
			return err
		}
	}
}

func (a *app) answer(keys *storefile.Keys, kind byte, requests *bufio.Reader) (proto.Message, error) {
	switch kind {
	case 'R':
		request := new(pb.RangeRequest)
		if err := protodelim.UnmarshalFrom(requests, request); err != nil {
			return nil, err
		}
		return keys.Range(a.ctx, request)
	case 'D':
		request := new(pb.WatchCreateRequest)
		if err := protodelim.UnmarshalFrom(requests, request); err != nil {
			return nil, err
		}
		return keys.Deletions(a.ctx, request)
	}
	return nil, fmt.Errorf("unknown request %q; install quoinctl and quoinutl of the same version", kind)
}
