package cli

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

const backupURLKey = "backup.url"

// backupSettings say where backups may go, and when.
var backupSettings = []setting{
	textSetting(backupURLKey, "where backups go: s3://BUCKET/PREFIX, or a folder that all nodes share",
		func(c *serverConfig) *string { return &c.backup.URL }),
	{"backup.allowed", "", "further locations that a backup or a topic restore may name, with commas", func(c *serverConfig, v string) error {
		c.backup.Allowed = commaList(v)
		return nil
	}},
	{"backup.interval", "0s", "time between scheduled backups; 0 is no schedule",
		func(c *serverConfig, v string) error { return takeDuration(&c.backup.Interval, v) }},
	{"backup.keep", "0", "how many of the newest backups the schedule keeps; without this and backup.keep_for it keeps all",
		func(c *serverConfig, v string) error { return takeInt(&c.backup.Retention.Keep, v) }},
	{"backup.keep_for", "0s", "the schedule also keeps backups that are younger than this",
		func(c *serverConfig, v string) error { return takeDuration(&c.backup.Retention.KeepFor, v) }},
	{"backup.rate", "0", "bytes per second that a node transfers for a backup or a topic restore, such as 50MiB; 0 is no limit",
		func(c *serverConfig, v string) error { return takeRate(&c.backup.Rate, v) }},
	{"backup.exclude", "", "topics that backups at backup.url leave out: names or patterns such as logs-*, with commas",
		func(c *serverConfig, v string) error {
			c.backup.Exclude = commaList(v)
			return nil
		}},
	{"backup.allow_partial", "false", "let scheduled backups go on past unavailable or damaged partitions",
		func(c *serverConfig, v string) error { return takeBool(&c.backup.AllowPartial, v) }},
	{"backup.verify_rate", "128KiB", "bytes per second that the controller reads to verify scheduled backups; 0 turns it off",
		func(c *serverConfig, v string) error {
			err := takeRate(&c.backup.VerifyRate, v)
			if c.backup.VerifyRate == 0 {
				c.backup.VerifyRate = -1 // in the Config, zero means the default
			}
			return err
		}},
}

func takeRate(to *int64, v string) error {
	rate, err := humanize.ParseBytes(strings.TrimSuffix(v, "/s"))
	if *to = int64(rate); err != nil || *to < 0 {
		return fmt.Errorf("%q is no size such as 50MiB", v)
	}
	return nil
}

func commaList(v string) (items []string) {
	for item := range strings.SplitSeq(v, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
