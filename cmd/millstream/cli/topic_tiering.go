package cli

import (
	"fmt"
	"strconv"
	"time"
)

// showTiering prints the table of `topic describe` about tiered storage, and nothing for a local topic.
func (s *shell) showTiering(d topicDetail) error {
	l := listing{columns: []string{"partition", "local start", "local bytes", "remote end", "remote bytes", "segments", "upload lag"}}
	var waiting []partitionDetail
	for _, p := range d.Partitions {
		t := p.Tiering
		if t == nil {
			continue
		}
		lag := "none"
		if t.RemoteEnd < p.End {
			age := (time.Duration(t.UploadLagMs) * time.Millisecond).Round(time.Second)
			lag = fmt.Sprintf("%d offsets, %d bytes, %s", p.End-t.RemoteEnd, t.UploadLagBytes, age)
		}
		l.rows = append(l.rows, []string{
			strconv.Itoa(p.Partition), known(int64(t.LocalStart)), known(p.Bytes), known(int64(t.RemoteEnd)), known(t.RemoteBytes),
			known(t.RemoteSegments), lag,
		})
		if t.UploadError != "" {
			waiting = append(waiting, p)
		}
	}
	if l.rows == nil {
		return nil
	}
	if _, err := fmt.Fprintln(s.Stdout); err != nil {
		return err
	}
	err := s.show("table", l)
	if err == nil && waiting != nil {
		_, err = fmt.Fprintf(s.Stdout, "\nuploads wait in %d of %d partitions; partition %d: %s\n",
			len(waiting), len(d.Partitions), waiting[0].Partition, printable(waiting[0].Tiering.UploadError))
	}
	return err
}
