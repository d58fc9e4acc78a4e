# Stores one part of the runtime's archive. Other channels may store theirs at the same time.
begin runtime
take {{length}} "$trial/part."{{index}} || { rm -f "$trial"/part.*; exit 1; }
say stored
