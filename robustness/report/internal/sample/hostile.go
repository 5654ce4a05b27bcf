package sample

import (
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/history"
)

// Hostile is a string that tries to inject markup and scripts wherever the report shows text.
const Hostile = "</script></style></title><script>document.title='owned'</script><img src=x onerror=\"document.title='owned'\">' \" \xff\xfe\x00 \u202e javascript:alert(1) {{.}} ]]> -->"

// HostileRecord returns a record whose text fields contain Hostile.
func HostileRecord() *history.Record {
	r := WithFindings(Record(7, 500))
	r.Scenario, r.Host = Hostile, Hostile
	for i := range r.Members {
		r.Members[i].Program, r.Members[i].Address = Hostile, Hostile
	}
	r.Members[0].LogFile = "../../" + Hostile
	for i := range r.Faults {
		r.Faults[i].Kind, r.Faults[i].Detail, r.Faults[i].Proof = Hostile, Hostile, Hostile
		r.Faults[i].Members = append(r.Faults[i].Members, Hostile)
	}
	for _, i := range r.Verdicts[0].Findings[0].Operations {
		o := &r.Operations[i]
		o.User, o.Request = Hostile, &pb.PutRequest{Key: []byte(Hostile), Value: []byte(Hostile)}
		o.Outcome, o.Code, o.Error = history.Refused, Hostile, Hostile
	}
	for i := range r.Verdicts {
		v := &r.Verdicts[i]
		v.Check, v.What, v.Judged = v.Check+Hostile, Hostile, Hostile
		for j := range v.Findings {
			v.Findings[j].Text, v.Findings[j].Picture = Hostile, "javascript:"+Hostile
		}
	}
	r.Verdicts[1].Findings[0].Operations = []int{-1, 1 << 40}
	r.Verdicts[1].Findings[0].Watches = []int{-1, 1 << 40}
	return r
}

// HostileRecordWithLogs returns a hostile record whose log file names are valid.
func HostileRecordWithLogs() *history.Record {
	r := HostileRecord()
	r.Members[0].LogFile = "m0.log"
	return r
}
