package mysql

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	protocol "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// The kinds of log positions. The kind is the first word of a Note.
const (
	byDomains = "mariadb" // the last GTID of each domain
	bySet     = "gtids"   // MySQL's set of all GTIDs
	byFile    = "file"    // a server, one of its files, and an offset
)

// offsetBits of a Point are the offset in a file, and the others are the file's number.
const offsetBits = 36

// logPosition is a log position between two transactions.
type logPosition struct {
	kind         string
	domains      map[uint32]protocol.MariadbGTID
	set          *protocol.MysqlGTIDSet
	server, file string
	offset       uint64
}

func parseLogPosition(point capture.Point) (*logPosition, error) {
	kind, text, _ := strings.Cut(point.Note, " ")
	p := &logPosition{kind: kind, domains: map[uint32]protocol.MariadbGTID{}}
	switch kind {
	case byDomains:
		for one := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
			gtid, err := protocol.ParseMariadbGTID(one)
			if err != nil {
				return nil, err
			}
			p.domains[gtid.DomainID] = *gtid
		}
	case bySet:
		set := protocol.NewMysqlGTIDSet()
		p.set = &set
		if text != "" {
			return p, p.set.Update(strings.ReplaceAll(text, "\n", ""))
		}
	case byFile:
		p.server, p.file, _ = strings.Cut(text, " ")
		p.offset = point.At & (1<<offsetBits - 1)
	default:
		return nil, fmt.Errorf("%.40q is not a log position", point.Note)
	}
	return p, nil
}

// checkPoint rejects a point whose parts disagree: the server sends the log from Note, and changes up to At are skipped.
func checkPoint(to capture.Point) error {
	p, err := parseLogPosition(to)
	if err == nil && p.point().At != to.At {
		err = fmt.Errorf(`"note" has the position in the binlog, and "at" must agree, which is %d for this note: change both`, p.point().At)
	}
	return err
}

// String returns the server's notation.
func (p *logPosition) String() string {
	switch p.kind {
	case bySet:
		return p.set.String()
	case byFile:
		return p.server + " " + p.file
	}
	var gtids []string
	for _, domain := range slices.Sorted(maps.Keys(p.domains)) {
		gtid := p.domains[domain]
		gtids = append(gtids, gtid.String())
	}
	return strings.Join(gtids, ",")
}

func (p *logPosition) point() capture.Point {
	point := capture.Point{Note: p.kind + " " + p.String()}
	switch p.kind {
	case byDomains:
		for _, gtid := range p.domains {
			point.At += gtid.SequenceNumber
		}
	case bySet:
		for _, tags := range *p.set {
			for _, intervals := range tags {
				for _, i := range intervals {
					point.At += uint64(i.Stop - i.Start)
				}
			}
		}
	case byFile:
		number, _ := strconv.ParseUint(p.file[strings.LastIndexByte(p.file, '.')+1:], 10, 32) // the server numbers all its files
		point.At = number<<offsetBits | p.offset
	}
	return point
}

// reaches reports whether a log that ends here can contain another position.
func (p *logPosition) reaches(o *logPosition) bool {
	for domain, gtid := range o.domains {
		if p.domains[domain].SequenceNumber < gtid.SequenceNumber {
			return false
		}
	}
	return p.server == o.server && p.point().At >= o.point().At && (p.set == nil || p.set.Contain(o.set))
}

// dump requests the log after a position.
func (d *database) dump(ctx context.Context, from *logPosition, replica uint32) (*connection, error) {
	c, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	// The server rejects a dump unless the client declares checksums. Events still have the checksums of their file.
	beat := min(d.task.Config.Duration("table.poll.interval.ms").Nanoseconds(), 1e9)
	sql := fmt.Sprintf("SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE', @master_heartbeat_period = %d, "+
		"@source_heartbeat_period = %[1]d", beat)
	le := binary.LittleEndian
	packet := []byte{0, 0, 0, 0, protocol.COM_BINLOG_DUMP} // after space for the header
	if from.kind == bySet {
		set := from.set.Encode()
		packet[4] = protocol.COM_BINLOG_DUMP_GTID
		packet = le.AppendUint64(le.AppendUint32(le.AppendUint32(le.AppendUint16(packet, 0), replica), 0), 4) // flags, no file, offset
		packet = append(le.AppendUint32(packet, uint32(len(set))), set...)
	} else {
		packet = append(le.AppendUint32(le.AppendUint16(le.AppendUint32(packet, uint32(from.offset)), 0), replica), from.file...)
	}
	if from.kind == byDomains {
		sql += ", @mariadb_slave_capability = 4, @slave_gtid_strict_mode = 1, @slave_connect_state = '" + from.String() + "'"
	}
	if _, err = c.ask(sql); err == nil {
		c.ResetSequence()
		err = c.WritePacket(packet)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}
