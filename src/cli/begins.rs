// TEMPORARY: moved to `ops::push::JournalingStore`. Delete this file and `mod begins;`.
