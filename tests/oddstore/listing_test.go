//go:build integration

package oddstore

import (
	"encoding/xml"
	"net/url"
	"strings"
	"time"
)

// page is the response to ListObjectsV2.
type page struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	Name, Prefix          string
	EncodingType          string `xml:",omitempty"`
	StartAfter            string `xml:",omitempty"`
	ContinuationToken     string `xml:",omitempty"`
	NextContinuationToken string `xml:",omitempty"`
	MaxKeys, KeyCount     int
	IsTruncated           bool
	Contents              []listedObject
}

type listedObject struct {
	Key, ETag, StorageClass string
	LastModified            time.Time
	Size                    int64
}

func (o listedObject) key() string {
	key, _ := url.QueryUnescape(o.Key) // no key has a percent sign
	return key
}

// rewriteListing marks archived objects and expired leases in a page, and makes it odd in this way if that is possible.
func (p *proxy) rewriteListing(query url.Values, out response, kind event) response {
	var l page
	if xml.Unmarshal(out.body, &l) != nil {
		return out
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	prefix := query.Get("prefix")
	ofBackups := strings.Contains(prefix, backupFolder)
	switch previous, known := p.pages[prefix+query.Get("continuation-token")]; {
	case kind == repeatedPage && known:
		p.seen.add(kind)
		return previous
	case kind == shortPage && len(l.Contents) > 0:
		l.Contents = l.Contents[:1+p.random.IntN(len(l.Contents))]
		l.IsTruncated, l.NextContinuationToken = true, l.Contents[len(l.Contents)-1].key() // SeaweedFS takes a key as the token
		p.seen.add(kind)
	case kind == falseLastPage && len(l.Contents) > 0 && (p.mayLie || !ofBackups):
		l.Contents, l.IsTruncated, l.NextContinuationToken = l.Contents[:p.random.IntN(len(l.Contents))], false, ""
		p.mayLie = p.mayLie && !ofBackups
		p.seen.add(kind)
	}
	for i, o := range l.Contents {
		if p.archived[o.key()] {
			l.Contents[i].StorageClass = "GLACIER"
			p.seen.add(archivedListing)
		}
		if p.leases[o.key()] {
			l.Contents[i].LastModified = o.LastModified.Add(-leaseAge)
		}
	}
	l.KeyCount = len(l.Contents)
	out.body, _ = xml.Marshal(l) // it was decoded from XML
	if l.IsTruncated {
		p.pages[prefix+l.NextContinuationToken] = out
	}
	return out
}
