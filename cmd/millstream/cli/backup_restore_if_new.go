package cli

// `backup restore --if-new` precedes every start of every node, and goes by the data directory:
//
//	new, and the node would found a cluster    restore, and leave a receipt; but fail if its backup.url shows an earlier restore
//	new, and the node would join one           leave a receipt
//	a node's, with a receipt for this request  print the receipt's report again
//	any other node's                           fail, since its start would pass for a restore
//
// A receipt is a text file. Its first line is the request, and the rest is the report.
//
// A receipt is lost with its volume, so the restore is also recorded at the node's backup.url. That happens after the restore, so that an
// interrupted one can be repeated on any volume, and before the command succeeds, so that no node takes writes without the record.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	receiptName  = "restored.txt"
	recordedName = "restore-recorded.txt" // names the backup.url that has the records of the receipt's restore
	joinsReport  = "nothing is restored here: this node gets its data from the cluster that it joins\n"

	earlierURLHint = "if that cluster has had another " + backupURLKey + ", a newer backup may be there"
)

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
	request := func(id string) string {
		return fmt.Sprintf("%q --id=%q --exclude=%q --local=%t --no-expiry=%t", url, id, c.StringSlice("exclude"), source.Local, source.NoExpiry)
	}
	receipt := filepath.Join(c.String("data"), receiptName)
	recorded := filepath.Join(c.String("data"), recordedName)
	keep := func(report string) error { return replaceFile(receipt, []byte(request(source.ID)+"\n"+report)) }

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
		if err := s.repeatReport(receipt, source.ID, request); err != nil {
			return err
		}
		return s.recordRestore(ctx, c, config.backup.URL)
	case err != nil:
		return backupFailed(c, notRestored, err)
	case founds:
		if err := s.checkFirstRestore(ctx, c, source.ID, config.backup.URL); err != nil {
			return err
		}
		// What an earlier node has left here says nothing about this restore. It goes first, in case the command is interrupted.
		if err := os.Remove(recorded); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := s.restoreNode(c, source, keep); err != nil {
			return err
		}
		return s.recordRestore(ctx, c, config.backup.URL)
	}
	fmt.Fprint(s.Stdout, joinsReport)
	if err := os.MkdirAll(c.String("data"), 0o700); err != nil {
		return err
	}
	if err := keep(joinsReport); err != nil {
		return err
	}
	// The running nodes have written the record, so a node can be replaced while the store is down.
	return replaceFile(recorded, []byte(config.backup.URL))
}

// receiptIDs returns the id that a receipt's request had, which may be empty, and that of the restored backup, if the node knows it.
func receiptIDs(receipt string) ([]string, error) {
	text, err := os.ReadFile(receipt)
	if err != nil {
		return nil, err
	}
	request, report, _ := strings.Cut(string(text), "\n")
	var url, requested string
	if _, err := fmt.Sscanf(request, "%q --id=%q", &url, &requested); err != nil {
		return nil, fmt.Errorf("%s names no request: %w", receipt, err)
	}
	headline, _, _ := strings.Cut(report, "\n")
	if _, restored, known := strings.Cut(headline, fromBackup); known && restored != requested {
		return []string{requested, restored}, nil
	}
	return []string{requested}, nil
}

// recordRestore makes sure that ownURL, the node's location for backups, has the records of the restore in the node's receipt. It needs
// the store only the first time, and when the location has changed.
func (s *shell) recordRestore(ctx context.Context, c *urfave.Context, ownURL string) error {
	if ownURL == "" { // then checkFirstRestore allows no restore
		return nil
	}
	recorded := filepath.Join(c.String("data"), recordedName)
	if text, err := os.ReadFile(recorded); err == nil && string(text) == ownURL {
		return nil
	}
	ids, err := receiptIDs(filepath.Join(c.String("data"), receiptName))
	if err != nil {
		return err
	}
	opener, _, err := s.restoreOpener(c)
	if err != nil {
		return err
	}
	own, err := opener.Open(ownURL)
	if err == nil {
		defer func() { _ = own.Close() }() // it only releases connections
		err = archive.RecordRestore(ctx, own, ids...)
	}
	if err != nil {
		return fail(exitOf(err), "the restore is complete, but not recorded at the node's present "+backupURLKey).
			because("a node writes there before its first start and after that setting has changed, so that the loss of all volumes "+
				"does not repeat the restore: %v", err).
			hint("let the node write to its %s or give it another, and run this again, which keeps the data; or start the node without "+
				"this command and its guard (in Helm: remove the values under restore)", backupURLKey)
	}
	return replaceFile(recorded, []byte(ownURL))
}

// restoreOpener opens locations with the command's keys and S3 options. from is the location of the backup.
func (s *shell) restoreOpener(c *urfave.Context) (_ objectstore.Opener, from string, _ error) {
	b, err := s.backupStore(c)
	return cluster.ObjectStore{Drivers: b.Drivers, KeyFile: b.KeyFile, AllowPlaintext: b.AllowPlaintext}.Opener(), b.URL, err
}

// checkFirstRestore fails if ownURL, the node's location for backups, shows that its cluster has run before. The empty directory is then
// a lost volume, and the restore would drop what that cluster has written.
func (s *shell) checkFirstRestore(ctx context.Context, c *urfave.Context, id, ownURL string) error {
	if ownURL == "" {
		return usage("--if-new needs the node's %s", backupURLKey).
			because("it records the restore there, so that the loss of all volumes does not repeat it").
			hint("set %s to a location that the node may write to; it needs no schedule", setting{key: backupURLKey}.env())
	}
	opener, from, err := s.restoreOpener(c)
	if err != nil {
		return err
	}
	source, err := opener.Open(from)
	if err != nil {
		return backupFailed(c, notRestored, err)
	}
	defer func() { _ = source.Close() }() // it only releases connections
	wanted, err := archive.NewTransfer(0, s.backupProgress()).Open(ctx, source, id)
	if err != nil {
		return backupFailed(c, notRestored, err)
	}
	const unread = notRestored + ", since its " + backupURLKey + " cannot be searched for an earlier restore"
	own, err := opener.Open(ownURL)
	if err != nil {
		return backupFailed(c, unread, err)
	}
	defer func() { _ = own.Close() }()
	later, doubtful, err := wanted.Successor(ctx, own, id != "")
	if err != nil {
		return backupFailed(c, unread, err)
	}
	if len(doubtful) > 0 {
		s.notef("warning: %s has backup %s, which is later than %s and cannot be read; `millstream backup ls` says why", own.URL(""),
			doubtful[0], wanted.ID)
	}
	if later != nil {
		return fail(exitConflict, notRestored).
			because("this data was restored before: %s has backup %s, as of %s, of a related cluster whose changes backup %s, as of %s, lacks",
				own.URL(""), later.ID, later.Time.Format(time.RFC3339), wanted.ID, wanted.Time.Format(time.RFC3339)).
			hint("if that cluster was a rehearsal, or to go back on purpose, give the nodes another %s; to continue it, restore %s with --id %s "+
				"(in Helm: restore.url and restore.id); %s", backupURLKey, own.URL(""), later.ID, earlierURLHint)
	}
	records, err := archive.RestoreRecords(ctx, own, id, wanted.ID)
	if err != nil {
		return backupFailed(c, unread, err)
	}
	if len(records) > 0 {
		return refuseRecorded(wanted, records)
	}
	if id == "" {
		return nil
	}
	if newest, _ := archive.NewestID(ctx, source); newest > id { // ids begin with their time; a restore by id needs no listing
		s.notef("restoring backup %s as requested, although %s has the newer backup %s", id, source.URL(""), newest)
	}
	return nil
}

// refuseRecorded explains the records that forbid a restore. Without one of the wanted backup, naming it is enough.
func refuseRecorded(wanted *archive.Manifest, records map[string]string) error {
	what := "this restore"
	remedy := fmt.Sprintf("to restore once more, give the nodes another %s, or delete what is named above unless the bucket is locked; "+
		"for another backup, name it with --id", backupURLKey)
	if records[wanted.ID] == "" {
		what = "a restore"
		remedy = "the newest backup has no such record: to restore it, name it with --id " + wanted.ID
	}
	return fail(exitConflict, notRestored).
		because("%s was done before, as recorded in %s, and backup %s, as of %s, may lack what that cluster has written",
			what, strings.Join(slices.Sorted(maps.Values(records)), " and "), wanted.ID, wanted.Time.Format(time.RFC3339)).
		hint("bring back that cluster's volumes if you can; %s (in Helm: restore.id); %s", remedy, earlierURLHint)
}

// repeatReport prints the report of a receipt, and fails unless there is one for the request with this id.
func (s *shell) repeatReport(receipt, id string, request func(id string) string) error {
	text, err := os.ReadFile(receipt)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	earlier, report, _ := strings.Cut(string(text), "\n")
	// A restore of the newest backup tells its user to add the id. A node that has joined does not know it: the founder checks.
	headline, _, _ := strings.Cut(report, "\n")
	namedSince := earlier == request("") && (strings.HasSuffix(headline, fromBackup+id) || report == joinsReport)
	if earlier == request(id) || namedSince {
		fmt.Fprint(s.Stdout, "the node keeps its data. At its first start:\n", report)
		return nil
	}
	origin, toKeep := "that did not begin with a restore", "start the node without this restore"
	if earlier != "" {
		origin = "that began with another restore: " + printable(earlier)
		toKeep = "go back to those options (in Helm: the earlier values under restore), which also guard against the loss of all volumes"
	}
	return fail(exitFailure, notRestored).because("%s holds the data of a node %s", filepath.Dir(receipt), origin).
		hint("to keep that data, %s; to restore, give all nodes empty directories, as a new release does", toKeep)
}
