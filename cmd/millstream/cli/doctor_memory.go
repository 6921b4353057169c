package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// nodeMemory is what doctor reads of a node's report on its memory.
type nodeMemory struct {
	Limit         int64 `json:"limit_bytes"`
	Overcommitted bool
	Short         bool
	Shares        []memoryShare
}

type memoryShare struct {
	Name    string
	Limit   int64 `json:"limit_bytes"`
	Used    int64 `json:"used_bytes"`
	Waiting int
	Holders []struct {
		Name  string
		Bytes int64
	}
}

// memory shows who holds the node's memory.
func (e *examination) memory() {
	code, text, err := e.get("/api/v1/nodes/self/memory")
	var m nodeMemory
	if err != nil || code != http.StatusOK || json.Unmarshal([]byte(text), &m) != nil {
		return // a node of 0.3.0 has no such route, and the other checks tell of one that does not answer
	}
	e.judgeMemory(m)
}

func (e *examination) judgeMemory(m nodeMemory) {
	if m.Short {
		e.warn("memory", "delete unused topics, groups, consumers, connectors or views, shorten duplicate windows, or give the node more memory",
			"the node has nearly used up its memory, and refuses new objects")
	}
	if m.Overcommitted {
		e.warn("memory", "give the node more memory, or lower tasks.state_bytes, storage.tail_cache_bytes and sql.session_bytes",
			"when all shares are full, they exceed the node's limit of %s", volume(m.Limit))
	}
	inUse := ""
	for _, s := range m.Shares {
		switch {
		case s.Used > 2*s.Limit: // one large request may exceed a share for a moment
			e.warn("memory", "give the node more memory, or move its largest holder", "far more than its share is in use of %s", s)
		case s.Waiting > 0 && s.Name != "backups": // whose share sets how many partitions are copied at a time
			e.warn("memory", "give the largest holder a quota (millstream quota set), or the node more memory",
				"%d wait for the share of %s", s.Waiting, s)
		case s.Used >= 1<<20:
			inUse += "; " + s.String()
		}
	}
	e.ok("memory", "the node has %s%s", volume(m.Limit), inUse)
}

// String implements fmt.Stringer.
func (s memoryShare) String() string {
	text := fmt.Sprintf("%s: %s of %s", s.Name, volume(s.Used), volume(s.Limit))
	var holders []string
	for _, h := range s.Holders[:min(len(s.Holders), 3)] {
		holders = append(holders, printable(h.Name)+" "+smallVolume(h.Bytes))
	}
	if len(holders) > 0 {
		text += " (" + strings.Join(holders, ", ") + ")"
	}
	return text
}
