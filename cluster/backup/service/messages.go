package service

import (
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/proto/record"
)

// requestName is the name of the fan-out request. The field names in this file are wire format.
const requestName = "backup"

type kind string

const (
	kindBackup  kind = "backup"
	kindRestore kind = "restore"
)

type step string

const (
	stepBegin    step = "begin"
	stepHold     step = "hold"
	stepTake     step = "take"
	stepUpload   step = "upload"
	stepDownload step = "download"
	stepPoll     step = "poll"
	stepEnd      step = "end"
)

type request struct {
	Kind    kind
	Session uint64
	Step    step

	URL      string          `json:",omitempty"` // of stepBegin
	Rate     int64           `json:",omitempty"` // of stepBegin
	Upload   uploadRequest   `json:",omitzero"`
	Download downloadRequest `json:",omitzero"`
}

type uploadRequest struct {
	Lease string // the key of an object that the coordinator has written
	Full  bool

	Exclude    []string `json:",omitempty"`
	SkipDamage bool     `json:",omitempty"`
}

type downloadRequest struct {
	Backup   string
	Original string         // the topic's name in the backup
	Topic    record.TopicID // in this cluster
	NowMs    int64
	Gaps     map[int]archive.Gaps `json:",omitempty"` // by partition; it needs meta.KnowPartialBackups
}

type response struct {
	Cut    []record.TopicPartition `json:",omitempty"` // of stepTake: the logs that the node has cut
	Topics []topicAtCut            `json:",omitempty"` // of stepTake, if the metadata log is among them

	PendingLosses []archive.OpenLoss `json:",omitempty"` // of stepHold

	Progress backup.Progress
	Done     bool
}

type topicAtCut struct {
	Name       string
	ID         record.TopicID
	Partitions int
}

// part is a node's share of a manifest. It goes through the location, because it can exceed a message.
type part struct {
	Metadata []byte
	Logs     []partLog
	Commits  []decidedCommit
}

type partLog struct {
	Partition record.TopicPartition
	Log       archive.Log
	Missing   *backup.Missing `json:",omitempty"`
}

// decidedCommit is a partition of a transaction that its coordinator had committed at the cut, and that may lack the marker.
type decidedCommit struct {
	Topic     string
	Partition record.Partition
	Producer  record.ProducerID
}
