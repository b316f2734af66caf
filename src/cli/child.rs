// TEMPORARY: moved to ops; delete with `mod child`.
