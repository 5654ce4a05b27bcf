package command

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protodelim"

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
		Long: "Describe a snapshot in one line of JSON. Then answer each size-delimited RangeRequest on stdin with a\n" +
			"RangeResponse, until stdin is closed. The file is not changed.",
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
		request := new(pb.RangeRequest)
		if err := protodelim.UnmarshalFrom(requests, request); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		response, err := keys.Range(a.ctx, request)
		if err != nil {
			return err
		}
		if _, err := protodelim.MarshalTo(a.Stdout, response); err != nil {
			return err
		}
	}
}
