package cli

// `backup restore --if-new` precedes every start of every node, and goes by the data directory:
//
//	new, and the node would found a cluster    restore, and leave a receipt
//	new, and the node would join one           leave a receipt
//	a node's, with a receipt for this request  print the receipt's report again
//	any other node's                           fail, since its start would pass for a restore
//
// A receipt is a text file. Its first line is the request, and the rest is the report.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/fault"
)

const receiptName = "restored.txt"

func (s *shell) restoreIfNew(c *urfave.Context, source backup.Source) error {
	if slices.ContainsFunc([]string{"nodes", "node", "cluster-id"}, c.IsSet) {
		return usage("--if-new takes none of --nodes, --node and --cluster-id").
			because("the founding node restores everything, and the others join it").hint("set MILLSTREAM_JOIN as for the node")
	}
	url, _, err := backupRequest(c)
	if err != nil {
		return err
	}
	// The options that are left out, such as --allow-partial, do not change the result of a restore that has succeeded.
	request := fmt.Sprintf("%q --id=%q --exclude=%q --local=%t --no-expiry=%t",
		url, source.ID, c.StringSlice("exclude"), source.Local, source.NoExpiry)
	receipt := filepath.Join(c.String("data"), receiptName)
	keep := func(report string) error { return replaceFile(receipt, []byte(request+"\n"+report)) }

	all, err := s.loadSettings(c) // as server does, so that it asks the same nodes with the same secret
	if err != nil {
		return err
	}
	config, err := typed(all)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	switch founds, err := cluster.WouldFound(ctx, config.member, func(why string) { s.notef("%s", printable(why)) }); {
	case fault.CodeOf(err) == fault.DuplicateResource:
		return s.repeatReport(receipt, request)
	case err != nil:
		return backupFailed(c, "the node is not restored", err)
	case founds:
		return s.restoreNode(c, source, keep)
	}
	const joins = "nothing is restored here: this node gets its data from the cluster that it joins\n"
	fmt.Fprint(s.Stdout, joins)
	if err := os.MkdirAll(c.String("data"), 0o700); err != nil {
		return err
	}
	return keep(joins)
}

// repeatReport prints the report of a receipt, and fails unless there is one for the request.
func (s *shell) repeatReport(receipt, request string) error {
	text, err := os.ReadFile(receipt)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	earlier, report, _ := strings.Cut(string(text), "\n")
	if earlier == request {
		fmt.Fprint(s.Stdout, "the node keeps its data. At its first start:\n", report)
		return nil
	}
	origin := "that did not begin with a restore"
	if earlier != "" {
		origin = "that began with another restore: " + printable(earlier)
	}
	return fail(exitFailure, "the node is not restored").because("%s holds the data of a node %s", filepath.Dir(receipt), origin).
		hint("to keep that data, start the node without this restore; to restore, give all nodes empty directories, as a new release does")
}
